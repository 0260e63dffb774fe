package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
)

const (
	// restFactor keeps high watermarks paused less than 1% of the time: after a pause of length d, a broker rejects
	// further pauses for restFactor × d.
	restFactor = 99
	// pollRetry is the wait after a failed poll.
	pollRetry = 500 * time.Millisecond
	// abandonAfter is how long a broker waits for a round's next step before it abandons the round, which would otherwise
	// block compaction.
	abandonAfter = maxPointWait
)

// broker executes the steps that the controller sends in each backup round, for the partitions that this node leads. It
// is used by a single goroutine.
type broker struct {
	*Service
	copier *copier
	round  *brokerRound // the backup round in progress; nil between two rounds
	// committed is the last round whose commit step this broker has executed. settled holds this broker's logs in that
	// round's restore point, with their sampled offsets.
	committed roundID
	settled   []*ledLog
	// The broker asks not to pause its high watermarks again before restUntil, and after a failed upload skips rounds
	// until failedUntil. Neither applies to a round with step.Last set.
	restUntil, failedUntil time.Time
	failure                string
	checked                step // the most recent step with actionCheck
	// lateBefore is the last step.Late of the previous controller. Every check returns it, because a result can be lost.
	lateBefore time.Duration
}

// brokerRound is a broker's state during one backup round, which produces one restore point.
type brokerRound struct {
	id         roundID
	last       bool
	logs       []*ledLog
	heardAt    time.Time
	pause      *pause // nil until the round pauses the high watermarks
	committing []Producer
	problems   []problem
}

// ledLog is the state, during one backup round, of a partition that this broker leads.
type ledLog struct {
	task
	name    kafka.TopicPartition
	replica Replica
	log     *storage.Log
	sample  sample
}

// pause is a period in which the broker keeps its high watermarks from advancing. A timer ends it even if broker.run
// hangs.
type pause struct {
	begun  time.Time
	timer  *time.Timer
	end    func() // ends the pause; may be called repeatedly, by any goroutine
	length atomic.Int64
}

func (b *broker) run(ctx context.Context) {
	defer b.endRound()
	var last result
	for ctx.Err() == nil {
		if b.round != nil && time.Since(b.round.heardAt) > abandonAfter {
			b.endRound()
		}
		if b.interval.Load() == 0 {
			b.endRound()
			b.copier.release(0)
			b.committed, b.settled, b.checked, b.lateBefore, last = roundID{}, nil, step{}, 0, result{}
			awaitWake(ctx, b.brokerWake)
			continue
		}
		last.Broker = b.options.NodeID
		next, err := b.ask(ctx, last)
		if err != nil {
			b.options.Logger.Debug("failed to get the next step of the backup, retrying", "err", err)
			_ = retry.Sleep(ctx, pollRetry)
			continue // send last again, because the controller may not have received it
		}
		last = (result{})
		if next.Action != 0 {
			last = b.do(ctx, &next)
			last.Round, last.Action = next.Round, next.Action
		}
	}
}

func (s *Service) ask(ctx context.Context, request result) (step, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout+checkTimeout)
	defer cancel()
	response, err := s.options.Controller.Ask(ctx, rpc.Backup, stepRPC.Encode(request))
	decoded := stepRPC.Decode(rpc.Result[[]byte]{Response: response, Err: err})
	return decoded.Response, decoded.Err
}

func (b *broker) do(ctx context.Context, s *step) result {
	if s.Action == actionCheck {
		done := b.check(s)
		if s.Round.Term != b.checked.Round.Term {
			b.lateBefore = b.checked.Late
		}
		b.checked, done.Late = *s, b.lateBefore
		return done
	}
	if s.Action == actionPrepare {
		b.endRound()
		b.round = &brokerRound{id: s.Round, last: s.Last}
	}
	r := b.round
	if r == nil || r.id != s.Round || s.Action > actionPause && r.pause == nil {
		return result{Failure: "it has missed a step"}
	}
	defer func() { r.heardAt = time.Now() }()
	switch s.Action {
	case actionPrepare:
		return b.prepare(ctx, s.Tasks)
	case actionPause:
		b.pause(s.Limit)
		return result{}
	case actionResume:
		return b.resume()
	case actionCopy:
		return b.copy(ctx)
	default:
		b.commit()
		return result{}
	}
}

func (b *broker) endRound() {
	if b.round != nil {
		b.endPause()
		b.options.Gate.sample(nil)
		b.round = nil
	}
}

// check reports whether any log has changed since the last committed round. It need not pause the high watermarks:
// offsets only grow, so if each log is found unchanged, all were unchanged at the same instant.
func (b *broker) check(s *step) result {
	b.endRound()
	if s.Damaged {
		b.options.Gate.unprotect()
	}
	now := time.Now()
	if now.Before(b.failedUntil) && !s.Last {
		return result{Failure: b.failure}
	}
	changed := s.Damaged || b.committed != s.Committed || slices.ContainsFunc(b.settled, func(l *ledLog) bool {
		return !l.isAsSampled() || l.log.EndOffset() != l.sample.End && s.Last
	})
	if !changed {
		b.copier.release(0)
		b.options.Gate.advance(b.settled, now)
	}
	return result{Changed: changed, Resting: now.Before(b.restUntil) && !s.Last}
}

// read samples a log's offsets. It takes no lock, because a log's lock may wait for the disk.
func (l *ledLog) read() sample {
	return sample{
		Partition: l.Partition, End: l.log.HighWatermark(), Stable: l.log.LastStableOffset(),
		Start: l.log.VisibleStartOffset(),
	}
}

func (l *ledLog) isAsSampled() bool {
	return l.read() == l.sample && l.replica.CheckLeader(l.Epoch) == nil
}

// keep calls try for each log. If try fails, it removes the log from the round and records the error.
func (r *brokerRound) keep(try func(*ledLog) error) {
	r.logs = slices.DeleteFunc(r.logs, func(l *ledLog) bool {
		err := try(l)
		if err != nil {
			r.problems = append(r.problems, problem{l.Partition, err.Error()})
		}
		return err != nil
	})
}

func (r *brokerRound) takeProblems() []problem {
	problems := r.problems
	r.problems = nil
	return problems
}

func (b *broker) prepare(ctx context.Context, tasks []task) result {
	r := b.round
	for _, t := range tasks {
		r.logs = append(r.logs, &ledLog{task: t})
	}
	r.keep(b.open)
	done, err := b.copier.snapshots(ctx, r)
	if err != nil {
		return b.fail(done, err)
	}
	done.Problems = r.takeProblems()
	return done
}

// open sets l's replica and log, and flushes or rolls the log if the round requires it. It returns an error if the
// partition cannot take part in this round.
func (b *broker) open(l *ledLog) (err error) {
	if l.replica, err = b.options.Replicas.Replica(l.Partition); err != nil {
		return err
	}
	if err := l.replica.CheckLeader(l.Epoch); err != nil {
		return err
	}
	l.log, _ = l.replica.Log() // a leader always has a log
	l.name = l.log.TopicPartition()
	// A flush lets the high watermark advance past pending acks=1 records.
	if b.round.last && l.log.HighWatermark() < l.log.EndOffset() {
		if err := l.log.Flush(); err != nil {
			return err
		}
	}
	if err := l.replica.CheckSettled(l.Epoch); err != nil {
		return err
	}
	if l.Kind != Records {
		return b.options.Coordinators.CheckLoaded(l.name, l.Epoch)
	}
	if l.FreeBelow > 0 {
		base, err := activeBase(l.log.Segments())
		if err == nil && base < l.FreeBelow {
			err = l.log.Roll()
		}
		if err != nil {
			return err
		}
	}
	// Skip a stalled partition only if its log still matches its backup. A log that has diverged must be copied again,
	// because its uploads may never reach the end of the old backup.
	if l.Stalled && !b.round.last && l.continues(l.log.HighWatermark()) {
		return fmt.Errorf("its segments have not been uploaded for %s", stalledAfter)
	}
	return nil
}

// activeBase returns the base offset of the active segment. It fails for a closed log, which has no segments.
func activeBase(segments []storage.SegmentInfo) (int64, error) {
	if len(segments) == 0 {
		return 0, errors.New("its log was closed during the round")
	}
	return segments[len(segments)-1].BaseOffset, nil
}

func (b *broker) pause(limit time.Duration) {
	r, p := b.round, &pause{begun: time.Now()}
	p.end = sync.OnceFunc(func() {
		length := time.Since(p.begun)
		p.length.Store(int64(length))
		b.options.Replicas.Resume()
		b.metrics.paused.Add(length.Seconds())
	})
	if !breakage.BackupNoPause {
		b.options.Replicas.Pause()
	}
	r.pause, p.timer = p, time.AfterFunc(limit, p.end)
	ends := make(map[kafka.TopicIDPartition]int64, len(r.logs))
	r.keep(func(l *ledLog) error {
		l.sample = l.read()
		ends[l.Partition] = l.sample.End
		if l.Kind != Transactions || breakage.BackupNoCommitting {
			return nil
		}
		committing, err := b.options.Coordinators.Committing(l.name.Partition, l.Epoch, l.sample.End)
		r.committing = append(r.committing, committing...)
		return err
	})
	b.options.Gate.sample(ends)
}

// endPause lets the high watermarks advance again, and reports whether they were still paused.
func (b *broker) endPause() (lasted bool) {
	p := b.round.pause
	if p == nil {
		return false
	}
	lasted = p.timer.Stop()
	p.end()
	// Cap the length used for the rest period: a pause exceeds maxPauseLimit only if the whole process was frozen.
	length := time.Duration(p.length.Load())
	b.restUntil = p.begun.Add(length + restFactor*min(length, maxPauseLimit))
	return lasted
}

// resume lets the high watermarks advance again, and returns the sampled offsets of the logs whose high watermark and
// leader did not change during the pause. The controller sends this step after all brokers have sampled, so all samples
// were valid at the same instant.
func (b *broker) resume() result {
	r := b.round
	r.keep(func(l *ledLog) error {
		if l.log.HighWatermark() != l.sample.End && !breakage.BackupNoPause {
			return errors.New("its high watermark has moved during the pause")
		}
		return l.replica.CheckLeader(l.Epoch)
	})
	if !b.endPause() {
		return result{Failure: "its pause has ended before all brokers had responded"}
	}
	done := result{Problems: r.takeProblems(), Committing: r.committing, Samples: make([]sample, len(r.logs))}
	for i, l := range r.logs {
		done.Samples[i] = l.sample
	}
	return done
}

func (b *broker) copy(ctx context.Context) result {
	done, err := b.copier.batches(ctx, b.round)
	b.options.Gate.sample(nil)
	if err != nil {
		return b.fail(done, err)
	}
	done.Problems = b.round.takeProblems()
	return done
}

// fail adds an upload error to done, which lists the objects completed before the error. The broker then skips rounds
// for as long as the failed step took, so that the other brokers still get restore points. A step takes much longer
// than uploadTimeout only if the whole process was frozen.
func (b *broker) fail(done result, err error) result {
	b.failure, b.failedUntil = err.Error(), time.Now().Add(min(b.copier.took, uploadTimeout))
	done.Failure = b.failure
	return done
}

func (b *broker) commit() {
	r := b.round
	b.committed, b.settled = r.id, r.logs
	b.options.Gate.advance(r.logs, r.pause.begun)
	b.endRound()
}

func awaitWake(ctx context.Context, wake <-chan struct{}) {
	select {
	case <-wake:
	case <-ctx.Done():
	}
}
