package reassign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// Execute carries out work and reports the outcome. If reassignments are already in progress, it waits for them, and
// then replaces work with a new plan, which it gets by calling again(survey) with a fresh survey.
func (c *Client) Execute(work *Work, flags *Flags, again func(*Survey) (*Work, error)) (*Report, error) {
	begun := time.Now()
	m := &mover{Client: c, flags: flags, owner: "command " + kafka.NewUUID().String(), active: moves{}}
	if len(work.survey.moving) > 0 {
		err := m.takeOver(work.survey)
		if err == nil {
			work, err = c.Prepare(again)
		}
		if err != nil {
			return nil, m.giveUp(err)
		}
	}
	c.announce(work, flags.Rate())
	elect := slices.Concat(work.elect, partitionsOf(m.done))
	m.waiting, m.done = work.moves, nil
	err := m.run(func(moves) bool { return true })
	outcome := Work{survey: work.survey, moves: m.done, stuck: slices.Concat(work.stuck, m.rejected)}
	if err == nil {
		var failed []Failure
		outcome.dirs, failed, err = c.moveDirectories(work.dirs)
		outcome.stuck = append(outcome.stuck, failed...)
	}
	report := outcome.Report(flags.Rate())
	if err == nil {
		report.Elected, err = c.elect(elect)
	}
	report.Status, report.Seconds = statusDone, new(time.Since(begun).Seconds())
	if err != nil || len(report.Failed) > 0 {
		report.Status = statusIncomplete
	}
	if err != nil {
		return report, m.giveUp(err)
	}
	return report, report.Err()
}

// announce prints a summary of the plan, unless it is empty.
func (c *Client) announce(work *Work, rate int64) {
	if len(work.moves)+len(work.dirs) == 0 {
		return
	}
	plan := work.Report(rate)
	if rate > 0 {
		plan.Notes = append(plan.Notes, c.ownRates(work.survey)...)
	}
	_ = conclude(c.cmd.ErrOrStderr(), plan.summary(), plan.Notes) // stderr failures cannot be reported
}

func partitionsOf(all []balance.Move) (partitions []kafka.TopicPartition) {
	for _, move := range all {
		partitions = append(partitions, move.Partition)
	}
	return partitions
}

// mover executes reassignments, a limited number at a time.
type mover struct {
	*Client
	flags *Flags
	owner string
	// True while this command believes it owns the cluster's replication throttle. The owner is recorded in a
	// throttle.Note, which another command may replace.
	noted bool

	waiting  []balance.Move
	active   moves
	done     []balance.Move
	rejected []Failure
	// When a move was first seen to have ended without its planned replicas, or zero if there is no such move. The
	// metadata gets metadataLagTimeout from then to catch up, and no new moves start meanwhile.
	astray time.Time
}

var errTakenOver = errors.New("the reassignments were cancelled, or taken over by another command: see `firn " +
	"reassign status`")

// takeOver waits for all running reassignments to finish. It applies this command's throttle to the reassignments that
// an earlier command or firn.rebalance started.
func (m *mover) takeOver(s *Survey) error {
	cluster, err := m.ofCluster()
	if err != nil {
		return err
	}
	m.active = s.sized(s.moving.noted(throttle.Read(cluster)))
	fmt.Fprintf(m.cmd.ErrOrStderr(), "Waiting for %s in progress; use `firn reassign cancel` to cancel\n",
		human.Count(len(s.moving), "reassignment"))
	return m.run(func(moving moves) bool { return len(moving) == 0 })
}

// sized fills in each move's source broker and bytes to copy.
func (s *Survey) sized(some moves) moves {
	for id, move := range some {
		if p := s.partition(id); p != nil {
			move.Source, move.Tail = p.Leader, p.Size.Tail()
			some[id] = move
		}
	}
	return some
}

// run starts the waiting moves and polls until they have all finished and their throttle is removed. It then keeps
// polling until enough returns true for the reassignments still in progress in the cluster.
func (m *mover) run(enough func(moves) bool) error {
	progress := newProgress(m.cmd.ErrOrStderr(), slices.Concat(m.waiting, m.active.sorted()))
	defer progress.end()
	for first := true; ; first = false {
		if err := m.cmd.Context().Err(); err != nil {
			return err
		}
		moving, err := m.underWay()
		if err != nil {
			return err
		}
		active := len(m.active)
		if err := m.collect(moving); err != nil {
			return err
		}
		if err := m.advance(first || len(m.active) < active); err != nil {
			return err
		}
		if len(m.waiting)+len(m.active) == 0 && !m.noted && enough(moving) {
			return nil
		}
		progress.tell(len(m.done), m.copied)
		if err := m.pause(); err != nil {
			return err
		}
	}
}

// copied returns the bytes copied so far.
func (m *mover) copied() int64 {
	bytes := balance.Bytes(m.done...)
	if len(m.active) > 0 {
		disks := m.disks(slices.Collect(maps.Keys(m.active)))
		for _, move := range m.active {
			bytes += disks.copied(move)
		}
	}
	return bytes
}

// metadataLagTimeout is how long to wait for a broker's lagging metadata before treating a move as failed.
const metadataLagTimeout = 2 * time.Second

// collect removes finished moves from m.active. moving holds the cluster's running reassignments. A move that has ended
// without its planned replicas stays active, because the metadata may lag, and causes an error after
// metadataLagTimeout.
func (m *mover) collect(moving moves) error {
	ended := slices.DeleteFunc(m.active.sorted(), func(move balance.Move) bool {
		_, is := moving[move.Partition]
		return is
	})
	since := m.astray
	m.astray = (time.Time{})
	if len(ended) == 0 {
		return nil
	}
	placed, err := m.placed(topicsOf(ended))
	if err != nil {
		return err
	}
	for _, move := range ended {
		switch p, exists := placed[move.Partition]; {
		case !exists: // its topic was deleted
			delete(m.active, move.Partition)
		case slices.Equal(p.Replicas, move.To):
			delete(m.active, move.Partition)
			m.done = append(m.done, move)
		case since.IsZero():
			m.astray = time.Now()
		case time.Since(since) < metadataLagTimeout:
			m.astray = since
		default:
			return fmt.Errorf("the reassignment of %s was cancelled or changed by another client", move.Partition)
		}
	}
	return nil
}

// advance starts waiting moves up to the --at-once limit, and throttles exactly the active ones. changed means that
// the active set has changed since the last call.
func (m *mover) advance(changed bool) error {
	cluster, err := m.ofCluster()
	if err != nil {
		return err
	}
	if m.noted && throttle.Read(cluster).Owner != m.owner {
		m.noted = false
		return errTakenOver
	}
	next, rest := throttle.Next(m.active.sorted(), m.waiting, m.flags.atOnce)
	if !m.astray.IsZero() {
		next, rest = nil, m.waiting
	}
	spec := throttle.Spec{Owner: m.owner, Rate: m.flags.Rate(), Moves: slices.Concat(m.active.sorted(), next)}
	if !changed && len(next) == 0 && m.noted == (len(spec.Moves) > 0) {
		return nil
	}
	m.noted = true // set first, so that giveUp cleans up even if the config changes fail halfway
	if err := m.throttle(cluster, spec); err != nil {
		return err
	}
	m.noted = len(spec.Moves) > 0
	if len(next) == 0 {
		return nil
	}
	rejected, err := m.reassign(next)
	if err != nil {
		return err
	}
	m.waiting = rest
	for _, move := range next {
		if why := rejected[move.Partition]; why != nil {
			m.rejected = append(m.rejected, failure(move.Partition, fmt.Errorf("reassign %s: %w", move.Partition, why)))
		} else {
			m.active[move.Partition] = move
		}
	}
	return nil
}

// giveUp cleans up after a failure or an interrupt. It removes the throttle from finished moves, and returns err with
// advice about any moves that are still in progress.
func (m *mover) giveUp(err error) error {
	if errors.Is(err, context.Canceled) {
		// Replace context.Canceled, because cli.ErrorLine would print only "interrupted" for it and drop the advice added
		// below.
		err = errors.New("interrupted")
	}
	if !m.noted {
		return err
	}
	switch left, failed := m.cleanUp(); {
	case failed != nil:
		return fmt.Errorf("%w; the throttle may still be set: `firn reassign status` removes it", err)
	case left > 0:
		return fmt.Errorf("%w; %s in progress will continue with the throttle: run the command again for the rest, or "+
			"`firn reassign cancel`", err, human.Count(left, "reassignment"))
	}
	return err
}

// cleanUp removes the throttle from finished moves if this command still owns it. It returns the number of moves that
// stay throttled.
func (m *mover) cleanUp() (left int, err error) {
	cluster, err := m.ofCluster()
	if err != nil || throttle.Read(cluster).Owner != m.owner {
		return 0, err
	}
	return m.narrow(m.owner)
}
