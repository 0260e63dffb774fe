package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// An in-sync replica has every committed record, on its disk or in the bucket. To ensure that, the leader collects the
// replicas' local log start offsets. Replicas that lack records which the bucket does not keep are re-replicated, one
// at a time.

// localStarts holds the local log start offsets that followers have reported. It is guarded by followers.mu.
type localStarts struct {
	of     map[kafka.BrokerID]LocalStart // for each follower that has fetched in this leader epoch
	chosen []kafka.BrokerID              // the follower to re-replicate, if any; has at most one element
}

func (l *localStarts) note(follower kafka.BrokerID, start LocalStart) {
	if l.of == nil {
		l.of = map[kafka.BrokerID]LocalStart{}
	}
	l.of[follower] = start
}

// survey is a snapshot of a partition that this broker leads. starts holds each replica's local log start offset, in
// the order of spec.Replicas.
type survey struct {
	*Partition
	state  *leadership
	spec   *image.Partition
	starts []int64
	// settings is read before starts. If it shows tiered storage as disabled, no local segments can be evicted afterwards,
	// so starts stays valid.
	settings *settings.TopicConfig
}

// survey collects the local log start offsets of a tiered partition that this broker leads. It returns false unless all
// replicas are in sync and their offsets are known. While tiered storage is being disabled, the offset of an unfit log
// counts as unknown.
func (m *Manager) survey(id kafka.TopicIDPartition) (survey, bool) {
	p, err := m.PartitionByID(id)
	if err != nil {
		return survey{}, false
	}
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	spec, found := m.newest().PartitionByID(id)
	if err != nil || !found || state.tier == nil || len(spec.ISR) < len(spec.Replicas) || p.unfitWhileDisabling(state) {
		return survey{}, false
	}
	s := survey{Partition: p, state: state, spec: spec, settings: p.Config()}
	if state.followers == nil {
		s.starts = []int64{log.SettledLocalStart()}
		return s, len(spec.Replicas) == 1
	}
	state.followers.mu.Lock()
	defer state.followers.mu.Unlock()
	for _, replica := range spec.Replicas {
		switch start, fetched := state.followers.local.of[replica]; {
		case replica == state.leader:
			s.starts = append(s.starts, log.SettledLocalStart())
		case start.Reported:
			s.starts = append(s.starts, start.Offset)
		case !fetched || p.isDisablingTier(state):
			return survey{}, false
		default:
			// A follower reports nothing if its log starts at or below this offset.
			s.starts = append(s.starts, p.neededFrom(state.tier))
		}
	}
	return s, true
}

// RepairLocalStarts takes one step to repair a replica whose local log starts above the remote end, leaving a gap. Such
// a gap arises if a leader applies retention just before its successor begins the uploads. Old logs can also have
// gaps from when tiered storage was disabled.
func (m *Manager) RepairLocalStarts(ctx context.Context, id kafka.TopicIDPartition) {
	s, known := m.survey(id)
	if !known || len(s.starts) == 1 || !s.Config().RemoteStorageEnable {
		return
	}
	tier, highest := s.state.tier, slices.Max(s.starts)
	switch {
	case highest <= tier.End:
	case tier.Segments == 0 && s.log.LogStartOffset() > tier.End: // the uploads begin at the leader's log start
	case s.log.LocalLogStartOffset() > tier.End:
		s.handOver(ctx, tier.End)
	case !hasSpareReplica(s.spec):
		s.sealBelow(highest) // let the records that the follower lacks be uploaded instead
	case tier.Segments == 0 || s.canReadBucket(ctx, tier.End):
		// The emptied follower must read its producer state from the bucket.
		s.rereplicateOne(tier.End)
	}
}

// sealBelow rolls the active segment if it has records below an offset, so that they are uploaded.
func (s survey) sealBelow(offset int64) {
	if segments := s.log.Segments(); len(segments) > 0 && segments[len(segments)-1].BaseOffset < offset {
		if err := s.log.Roll(); err != nil {
			s.warn("failed to roll a segment with records that a follower lacks; retrying", offset, "err", err)
		}
	}
}

// handOver passes the leadership to a follower that has the records from an offset on. The ISR stays as it is.
func (s survey) handOver(ctx context.Context, from int64) {
	var complete []kafka.BrokerID
	for i, replica := range s.spec.Replicas {
		if s.starts[i] <= from && replica != s.state.leader {
			complete = append(complete, replica)
		}
	}
	if len(complete) == 0 {
		s.warn("no replica has the records that follow the remote segments; delete the records below the lowest "+
			"local log start offset", from)
	} else if err := s.manager.options.HandOver(ctx, s.id, s.state.epoch, complete); err != nil && ctx.Err() == nil {
		s.warn("failed to pass the leadership to a replica that has older records; retrying", from, "err", err)
	}
}

// rereplicateOne selects a follower whose local log starts above from, to discard its log and replicate it again.
// Followers are selected in assignment order, so that a preferred leader election does not interrupt the
// re-replication.
func (s survey) rereplicateOne(from int64) {
	for i, replica := range s.spec.Replicas {
		if s.starts[i] > from && replica != s.state.leader {
			s.choose(replica)
			s.changed() // wake the follower's waiting fetch
			return
		}
	}
}

// canReadBucket reports whether the remote segment at an offset, or the last one, is readable now, and warns if not.
func (s survey) canReadBucket(ctx context.Context, from int64) bool {
	err := s.manager.options.Remote.CheckReadable(ctx, s.id, min(from, s.state.tier.End-1))
	if err != nil && ctx.Err() == nil {
		s.warn("cannot re-replicate a replica that lacks old records until the object store is readable", from, "err", err)
	}
	return err == nil
}

// choose selects the follower to re-replicate in this leader epoch, unless a current replica is already selected.
func (s survey) choose(replica kafka.BrokerID) {
	followers := s.state.followers
	followers.mu.Lock()
	defer followers.mu.Unlock()
	if len(followers.local.chosen) == 0 || !slices.Contains(s.spec.Replicas, followers.local.chosen[0]) {
		followers.local.chosen = []kafka.BrokerID{replica}
	}
}

// warn logs a warning, unless the previous warning for this partition had the same message.
func (s survey) warn(message string, from int64, attrs ...any) {
	if last := s.warned.Swap(&message); last == nil || *last != message {
		s.manager.options.Logger.With(attrs...).Warn(message, "partition", s.topicPartition.String(),
			"needed_from", from, "replicas", s.spec.Replicas, "local_starts", s.starts)
	}
}

// checkLocalStart returns REPLICA_NOT_AVAILABLE if a follower must discard its log and replicate it again. That applies
// to the follower that rereplicateOne selected, and to a follower that must not join the ISR because some committed
// records are neither in its log nor in the bucket.
func (p *Partition) checkLocalStart(follower kafka.BrokerID, f *FetchPartition) error {
	log, state, err := p.leading(f.CurrentLeaderEpoch)
	spec, found := p.manager.newest().PartitionByID(p.id)
	if err != nil || !found || state.tier == nil || state.followers == nil {
		return err
	}
	state.followers.mu.Lock()
	chosen := slices.Contains(state.followers.local.chosen, follower)
	state.followers.mu.Unlock()
	start, end := f.LocalStart.Offset, state.tier.End
	if chosen && start > p.neededFrom(state.tier) && hasSpareReplica(spec) ||
		start > end && log.LocalLogStartOffset() <= end && !spec.CountsOn(follower) {
		return fmt.Errorf("the replica of %s on broker %d lacks the records below %d: %w",
			p.topicPartition, follower, start, kafka.ReplicaNotAvailable)
	}
	return nil
}
