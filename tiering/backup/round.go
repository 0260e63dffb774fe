package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// checkTimeout is how long the controller waits for a step that needs neither the disk nor the bucket.
	checkTimeout = 2 * time.Second
	// Bounds for the pause limit, the time after which a broker resumes its high watermarks without waiting for the
	// controller. The limit doubles after each failed pause.
	minPauseLimit = 50 * time.Millisecond
	maxPauseLimit = 500 * time.Millisecond
	// commitTimeout limits the wait for a metadata checkpoint plus the write of a restore point. It is also the timeout of
	// load and validate.
	commitTimeout = time.Minute
)

var errResting = errors.New("a broker has paused a moment ago")

// round is the controller's state for one attempt to take a restore point.
type round struct {
	*controller
	id   roundID
	last bool
	// tolerant is true if the round continues without unavailable partitions, and sets their Entry.Problem.
	tolerant   bool
	partitions []assigned
	brokers    []kafka.BrokerID // the brokers that are still in the round
	problems   map[kafka.TopicIDPartition]string
	samples    map[kafka.TopicIDPartition]sample
	committing []Producer
	at         int64 // when the pause began, in Unix milliseconds; 0 until then
}

func (r *round) run(ctx context.Context) error {
	for _, p := range r.partitions {
		if p.Leader == kafka.NoBroker {
			r.problems[p.ID] = NoLeader
		} else if !slices.Contains(r.brokers, p.Leader) {
			r.brokers = append(r.brokers, p.Leader)
		}
	}
	if unchanged, err := r.check(ctx); unchanged || err != nil {
		return err
	}
	r.settled = false
	for _, next := range []func(context.Context) error{r.prepare, r.sample, r.validate, r.copy} {
		if err := r.mayContinue(); err != nil {
			return err
		}
		if err := next(ctx); err != nil {
			return err
		}
	}
	if err := r.mayContinue(); err != nil {
		return err
	}
	return r.commit(ctx)
}

// mayContinue fails if a partition is unavailable, unless the round is tolerant and some broker is left.
func (r *round) mayContinue() error {
	if r.tolerant && (len(r.brokers) > 0 || len(r.partitions) == 0) {
		return nil
	}
	return r.firstProblem()
}

func (r *round) firstProblem() error {
	for _, p := range r.partitions {
		if reason, found := r.problems[p.ID]; found {
			return fmt.Errorf("%s-%d: %s", p.Topic, p.ID.Partition, reason)
		}
	}
	return nil
}

// call sends a step to the brokers of the round, and drops those that fail it.
func (r *round) call(ctx context.Context, s step, timeout time.Duration) map[kafka.BrokerID]result {
	s.Round, s.Last = r.id, r.last
	steps := map[kafka.BrokerID]step{}
	for _, broker := range r.brokers {
		steps[broker] = s
		if s.Action == actionPrepare {
			steps[broker] = step{Round: r.id, Action: actionPrepare, Last: r.last, Tasks: r.tasksOf(broker)}
		}
	}
	results := r.exchange.call(ctx, steps, timeout)
	for _, broker := range slices.Clone(r.brokers) {
		done, responded := results[broker]
		for _, p := range done.Problems {
			r.problems[p.Partition] = p.Reason
		}
		if !responded {
			r.drop(broker, "it has not responded in time")
		} else if done.Failure != "" {
			r.drop(broker, done.Failure)
		}
	}
	return results
}

func (r *round) drop(broker kafka.BrokerID, reason string) {
	r.brokers = slices.DeleteFunc(r.brokers, func(id kafka.BrokerID) bool { return id == broker })
	reason = fmt.Sprintf("broker %d: %s", broker, reason)
	for _, p := range r.partitions {
		if p.Leader == broker {
			r.problems[p.ID] = reason
		}
	}
}

// tellOthers sends a check to the brokers that lead no partition, without waiting for them. After a failover, they may
// be the only ones that can tell the next controller how late the backup is.
func (r *round) tellOthers(ctx context.Context, s step) {
	s.Round = r.id
	steps := map[kafka.BrokerID]step{}
	for _, broker := range r.options.Metadata.Image().Brokers {
		if !slices.Contains(r.brokers, broker.ID) {
			steps[broker.ID] = s
		}
	}
	r.exchange.call(ctx, steps, 0)
}

// check polls the brokers before any of them pauses its high watermarks, so that a dead broker does not cause a useless
// pause. It reports whether the newest restore point is still current.
func (r *round) check(ctx context.Context) (unchanged bool, err error) {
	r.mu.Lock()
	s := step{Action: actionCheck, Committed: r.committed, Damaged: r.damaged, Late: r.sinceComplete()}
	// A new controller must not overwrite what the others remember, until it is late itself or has caught up.
	tells := s.Late >= quietFor || r.completed
	r.mu.Unlock()
	if tells {
		r.tellOthers(ctx, s)
	}
	results := r.call(ctx, s, checkTimeout)
	unchanged = r.settled && len(r.problems) == 0
	r.mu.Lock()
	for _, done := range results {
		unchanged, r.lateBefore = unchanged && !done.Changed, max(r.lateBefore, done.Late)
	}
	r.mu.Unlock()
	for _, broker := range slices.Clone(r.brokers) {
		switch {
		case unchanged || !results[broker].Resting:
		case r.tolerant && r.slow[broker]:
			// A slow broker rests long between pauses, which would delay restore points for all brokers.
			r.drop(broker, "it is too slow for the pause")
		default:
			return false, errResting
		}
	}
	return unchanged, nil
}

func (r *round) tasksOf(broker kafka.BrokerID) (tasks []task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	elapsedMs, erased := r.options.Metadata.ElapsedMs(), r.ledger.lastRoundBefore(r.erasedIndex)
	for _, p := range r.partitions {
		if e := r.ledger.entries[p.ID]; p.Leader == broker {
			tasks = append(tasks, task{
				Partition: p.ID, Kind: p.Kind, Epoch: p.Epoch, End: e.End, EndEpoch: e.EndEpoch,
				FreeBelow: e.freeBelow(elapsedMs, erased), HasBatches: len(e.Spans) > 0,
				Stalled: e.isStalled(elapsedMs) && e.Spans[0].End > p.RemoteEnd,
			})
		}
	}
	return tasks
}

func (r *round) prepare(ctx context.Context) error { return r.upload(ctx, actionPrepare) }

func (r *round) copy(ctx context.Context) error { return r.upload(ctx, actionCopy) }

// upload runs a step in which the brokers upload backup objects. It adds the completed objects to the ledger, even if
// the step fails.
func (r *round) upload(ctx context.Context, a action) error {
	results := r.call(ctx, step{Action: a}, uploadTimeout+checkTimeout)
	var objects []Object
	var copies []progress
	for _, broker := range slices.Sorted(maps.Keys(results)) {
		objects, copies = append(objects, results[broker].Objects...), append(copies, results[broker].Copies...)
	}
	copies = r.setAside(ctx, copies)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ledger.add(r.id.Round, r.options.Metadata.ElapsedMs(), objects, copies)
	return nil
}

// sample pauses the high watermarks on all brokers, resumes them once all have responded, and collects the sampled
// offsets. A tolerant round waits for only half the pause limit, so that the responsive brokers are still paused.
func (r *round) sample(ctx context.Context) error {
	limit, wait, asked := r.pauseLimit, r.pauseLimit, slices.Clone(r.brokers)
	if r.tolerant {
		wait /= 2
	}
	if r.last {
		limit, wait = lastTimeout, lastTimeout
	}
	begun := time.Now()
	r.at = r.options.Now().UnixMilli()
	r.call(ctx, step{Action: actionPause, Limit: limit}, wait)
	took := time.Since(begun)
	for _, done := range r.call(ctx, step{Action: actionResume}, checkTimeout) {
		r.committing = append(r.committing, done.Committing...)
		for _, s := range done.Samples {
			r.samples[s.Partition] = s
		}
	}
	for _, broker := range asked {
		r.slow[broker] = !slices.Contains(r.brokers, broker)
	}
	if len(r.brokers) < len(asked) {
		r.pauseLimit = min(2*r.pauseLimit, maxPauseLimit)
	} else if took < r.pauseLimit/8 && len(r.problems) == 0 { // a broker that was left out may need the higher limit
		r.pauseLimit = max(r.pauseLimit/2, minPauseLimit)
	}
	return nil
}

// validate confirms that this node is still the controller, and that each partition was sampled by its current leader.
func (r *round) validate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err := r.options.Controller.WaitReady(ctx); err != nil {
		return err
	}
	if err := r.confirmTerm(); err != nil {
		return err
	}
	sampledIn := make(map[kafka.TopicIDPartition]kafka.LeaderEpoch, len(r.partitions))
	for _, p := range r.partitions {
		sampledIn[p.ID] = p.Epoch
		if s, found := r.samples[p.ID]; found { // a lost transaction marker can keep Stable below the remote end
			s.Stable = max(s.Stable, p.RemoteEnd)
			r.samples[p.ID] = s
		}
	}
	r.partitions = r.assign(r.options.Metadata.Image())
	for _, p := range r.partitions {
		_, failed := r.problems[p.ID]
		switch epoch, found := sampledIn[p.ID]; {
		case failed:
		case !found || epoch != p.Epoch:
			r.problems[p.ID] = "it has got a new leader during the round"
		case p.Kind == Records && !p.Tiered && r.samples[p.ID].End > 0:
			// Without a tier state, a restore would not look for the partition's segments.
			r.problems[p.ID] = "its tiered storage is being set up"
		}
	}
	return nil
}

// commit writes the round's restore point, unless the newest one has the same contents, and notifies the brokers. An
// incomplete restore point is reported as an error even if it was written.
func (r *round) commit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	p := r.point()
	if err := r.mayContinue(); err != nil {
		return err
	}
	if err := r.addCaps(p); err != nil {
		return err
	}
	if digest := p.digest(); digest != r.digest {
		r.digest = [sha256.Size]byte{} // a failed write may still take effect
		if err := r.write(ctx, p); err != nil {
			return err
		}
		r.digest = digest
	}
	r.mu.Lock()
	for _, e := range r.ledger.entries {
		if e.Problem == "" {
			e.At = r.at
		}
	}
	r.mu.Unlock()
	incomplete := r.firstProblem()
	r.committed, r.settled = r.id, incomplete == nil
	// A broker that misses this step reports a change at the next check.
	r.call(ctx, step{Action: actionCommit}, checkTimeout)
	if incomplete != nil {
		return fmt.Errorf("the restore point is incomplete: %w", incomplete)
	}
	return nil
}

// point records the round's sampled offsets and problems in the ledger, and builds a restore point from the ledger.
func (r *round) point() *Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ledger.follow(r.partitions)
	for _, p := range r.partitions {
		e, s := r.ledger.entries[p.ID], r.samples[p.ID]
		if _, failed := r.problems[p.ID]; !failed && p.Kind != Transactions && e.End != s.End {
			r.problems[p.ID] = "its batches were not all copied"
		}
		if e.Problem = r.problems[p.ID]; e.Problem == "" && p.Kind == Records {
			e.Stable, e.Start, e.RemovedBelow = s.Stable, s.Start, min(p.RemovedBelow, s.Start)
		}
		if e.Problem == "" && p.Kind == Transactions && r.assignedAt.Supports(feature.BrokerElections) {
			e.Stable = s.End
		}
	}
	p := r.ledger.point()
	p.At, p.Index, p.Committing, p.Uncovered = r.at, r.assignedAt.Index, r.committing, r.uncovered
	slices.SortFunc(p.Committing, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return p
}

// addCaps adds the caps of the topics that the round knows.
func (r *round) addCaps(p *Point) error {
	return r.options.Metadata.EachUndoEnds(func(id kafka.TopicID, atMs int64, offsets []int64) {
		if topic, found := r.assignedAt.TopicInfoByID(id); found {
			p.Caps = append(p.Caps, Cap{Topic: topic.Name, TopicID: id, AtMs: atMs, Offsets: offsets})
		}
	})
}

// write stores a restore point in the bucket. It first waits for a checkpoint that includes all its topics, because a
// restore reads the topics from the checkpoint.
func (r *round) write(ctx context.Context, p *Point) error {
	if err := r.options.Checkpointed(ctx); err != nil {
		return fmt.Errorf("wait for a checkpoint: %w", err)
	}
	bucket, err := r.options.Metadata.BucketRecord()
	if err == nil {
		err = r.confirmTerm() // checked after the read, so that the generation cannot belong to a newer controller
	}
	if err != nil {
		return err
	}
	p.ID = PointID{Term: r.id.Term, Round: r.id.Round}
	if n := len(bucket.Generations); n > 0 {
		p.ID.Generation = bucket.Generations[n-1].Number
	}
	if p.ID.compare(r.highest) <= 0 { // the metadata is older than the bucket's restore points
		p.ID.Generation, p.ID.Term = r.highest.Generation, r.highest.Term
	}
	if err := r.location.put(ctx, r.location.PointKey(p.ID), encodePoint(p, nil)); err != nil {
		return fmt.Errorf("write a restore point: %w", err)
	}
	r.metrics.points.Inc()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.highest, r.newest, r.damaged = p.ID, p, r.rewrite
	retry.Wake(r.sweepWake)
	return nil
}
