package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// An in-sync replica has every committed record, on its disk or in the bucket. So when tiered storage is disabled, the
// remote segments stay until every replica has the whole remaining log on its disk. The leader collects the local log
// start offsets, chooses the new log start offset, and has the replicas that start later re-replicated one at a time.

// localStarts is what a leader knows of the local logs of its followers. The mutex of followers guards it.
type localStarts struct {
	of     map[kafka.BrokerID]LocalStart // of the followers that have fetched in this leader epoch
	chosen []kafka.BrokerID              // at most one: it is re-replicated next, which ends the leader epoch
	warned string                        // the last warning
}

func (l *localStarts) note(follower kafka.BrokerID, start LocalStart) {
	if l.of == nil {
		l.of = map[kafka.BrokerID]LocalStart{}
	}
	l.of[follower] = start
}

// survey is a partition that this broker leads, with the local log start offsets in the order of its replicas.
type survey struct {
	*Partition
	state  *leadership
	spec   *image.Partition
	starts []int64
}

// survey returns false until all replicas are in sync and their local log start offsets are known.
func (m *Manager) survey(id kafka.TopicIDPartition) (survey, bool) {
	p, err := m.PartitionByID(id)
	if err != nil {
		return survey{}, false
	}
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	spec, found := m.newest().PartitionByID(id)
	if err != nil || !found || state.tier == nil || state.followers == nil || len(spec.ISR) < len(spec.Replicas) {
		return survey{}, false
	}
	s := survey{Partition: p, state: state, spec: spec}
	state.followers.mu.Lock()
	defer state.followers.mu.Unlock()
	for _, replica := range spec.Replicas {
		switch start, fetched := state.followers.local.of[replica]; {
		case replica == state.leader:
			s.starts = append(s.starts, log.LocalLogStartOffset())
		case start.Reported:
			s.starts = append(s.starts, start.Offset)
		case !fetched || p.isDisablingTier(state):
			return survey{}, false
		default:
			s.starts = append(s.starts, p.neededFrom(state.tier)) // it would report a later one
		}
	}
	return s, true
}

// PrepareEmptyTier returns the log start offset of a replicated partition without its remote segments, once every
// replica has all records from there on its disk. Until then each call takes the next step and returns false.
func (m *Manager) PrepareEmptyTier(ctx context.Context, id kafka.TopicIDPartition) (
	start int64, ready bool, err error,
) {
	s, known := m.survey(id)
	if !known || s.Config().RemoteStorageEnable {
		return 0, false, nil
	}
	start, highest := max(slices.Min(s.starts), s.neededFrom(s.state.tier)), slices.Max(s.starts)
	// No replica is re-replicated for records that local retention was free to delete.
	if s.state.tier.Segments > 0 && highest > start {
		start = max(start, min(highest, beyondLocalBytes(s.log, s.Config())))
		if start, err = s.skipOldRecords(ctx, start, highest); err != nil {
			if ctx.Err() == nil {
				s.warn("cannot disable tiered storage yet: failed to look up the records within local.retention.ms on disk "+
					"or in the object store; retrying", start, "err", err)
			}
			return 0, false, nil
		}
	}
	if highest <= start {
		return start, true, nil
	}
	if start > s.state.tier.ShownStart() {
		if err := s.moveLogStart(ctx, 0, start, true); err != nil {
			return 0, false, err
		}
	}
	// Above hidden records, an empty log would restart at the remote end, and be re-replicated again and again.
	if s.HiddenEnd() == 0 {
		s.rereplicateOne(ctx, start)
	}
	return 0, false, nil
}

// RepairLocalStarts has a replica re-replicated whose local log starts above the remote end. Earlier releases left such
// replicas behind when tiered storage was disabled.
func (m *Manager) RepairLocalStarts(ctx context.Context, id kafka.TopicIDPartition) {
	if s, known := m.survey(id); known && s.Config().RemoteStorageEnable && slices.Max(s.starts) > s.state.tier.End {
		s.rereplicateOne(ctx, s.state.tier.End)
	}
}

// beyondLocalBytes returns an offset below which this log shows all records to exceed local.retention.bytes, or 0.
func beyondLocalBytes(log *storage.Log, cfg *settings.TopicConfig) int64 {
	if limit := cfg.EffectiveLocalRetentionBytes(); limit >= 0 {
		size := int64(0)
		for _, segment := range slices.Backward(log.Segments()) {
			if size += segment.Size; size >= limit {
				return segment.BaseOffset
			}
		}
	}
	return 0
}

// skipOldRecords returns the first offset in [from, to] that may be within local.retention.ms.
func (s survey) skipOldRecords(ctx context.Context, from, to int64) (int64, error) {
	limit := s.Config().EffectiveLocalRetentionMs()
	// A leader whose log starts above the remote end cannot see the records in between.
	if limit < 0 || from >= to || s.log.LocalLogStartOffset() > max(from, s.state.tier.End) {
		return from, nil
	}
	horizon, end, local := max(0, s.log.NowMs()-limit), s.log.HighWatermark(), s.log.LocalLogStartOffset()
	first, found, err := s.log.OffsetForTimestamp(horizon, end)
	if found {
		end = first.Offset
	}
	for _, segment := range s.log.Segments() { // without timestamps, retention uses the time of the last append
		kept := segment.MaxTimestamp < 0 || segment.MaxTimestamp >= horizon && segment.FirstTimestamp < 0
		if at := segment.LastAppendedAt; segment.Size > 0 && kept && (at < 0 || at >= horizon) {
			end = min(end, segment.BaseOffset)
		}
	}
	if err != nil || end <= local {
		return from, err
	}
	// Timestamps may decrease, so old records on this disk say nothing about those before them.
	if from < local {
		remote := s.manager.options.Remote
		if first, found, err = remote.OffsetForTimestamp(ctx, s.id, horizon); found {
			end = min(end, first.Offset)
		}
		if err == nil && from < end {
			end, err = remote.FirstWithoutTimestamps(ctx, s.id, from, end, horizon)
		}
		if err != nil {
			return from, fmt.Errorf("find the records of %s within local retention: %w", s.topicPartition, err)
		}
	}
	return max(from, min(to, end)), nil
}

// rereplicateOne picks a replica whose local log starts above an offset: a follower, or the leader if no other does.
func (s survey) rereplicateOne(ctx context.Context, from int64) {
	var short []kafka.BrokerID
	for i, replica := range s.spec.Replicas {
		if s.starts[i] > from && replica != s.state.leader {
			short = append(short, replica)
		}
	}
	switch {
	case !hasSpareReplica(s.spec):
		s.warn("cannot re-replicate a replica that lacks old records without stopping writes; "+
			"lower min.insync.replicas or add a replica", from)
	case len(short) > 0 && s.log.LocalLogStartOffset() > s.state.tier.End:
		s.warn("the leader lacks old records that tiered storage does not have; make the replica with the lowest "+
			"local log start offset the leader, or delete the records below the highest", from)
	case s.needsBucket(from, len(short) > 0) && !s.canReadBucket(ctx, from): // the replica could not rejoin the ISR
	case len(short) > 0:
		s.choose(short[0])
		s.changed() // its fetch may be waiting
	case s.choose(s.state.leader) == s.state.leader:
		s.rereplicate()
	}
}

// needsBucket reports whether a replica that starts again at an offset depends on the bucket: at the remote end for its
// producer state, and below it for the records that its leader lacks.
func (s survey) needsBucket(from int64, follower bool) bool {
	return s.state.tier.Segments > 0 && (s.Config().RemoteStorageEnable || follower && s.log.LocalLogStartOffset() > from)
}

// canReadBucket reports whether the remote segment at an offset, or the last one, is readable now, and warns if not.
func (s survey) canReadBucket(ctx context.Context, from int64) bool {
	err := s.manager.options.Remote.CheckReadable(ctx, s.id, min(from, s.state.tier.End-1))
	if err != nil && ctx.Err() == nil {
		s.warn("cannot re-replicate a replica that lacks old records until the object store is readable", from, "err", err)
	}
	return err == nil
}

// choose makes a replica the one that is re-replicated in this leader epoch, unless there is one, and returns that.
func (s survey) choose(replica kafka.BrokerID) kafka.BrokerID {
	followers := s.state.followers
	followers.mu.Lock()
	defer followers.mu.Unlock()
	if len(followers.local.chosen) == 0 || !slices.Contains(s.spec.Replicas, followers.local.chosen[0]) {
		followers.local.chosen = []kafka.BrokerID{replica}
	}
	return followers.local.chosen[0]
}

// warn logs a message, unless it was the last one in this leader epoch.
func (s survey) warn(message string, from int64, attrs ...any) {
	followers := s.state.followers
	followers.mu.Lock()
	warned := followers.local.warned == message
	followers.local.warned = message
	followers.mu.Unlock()
	if !warned {
		s.manager.options.Logger.With(attrs...).Warn(message, "partition", s.topicPartition.String(),
			"needed_from", from, "replicas", s.spec.Replicas, "local_starts", s.starts)
	}
}

// checkLocalStart returns REPLICA_NOT_AVAILABLE to a follower that has to be re-replicated: the chosen one, and one
// that must not join the ISR because neither it nor the bucket has some committed records.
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
