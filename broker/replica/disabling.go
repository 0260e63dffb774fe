package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
)

// Disabling tiered storage does not by itself delete records; only the topic's local retention or the operator does.
// The remote segments stay until every replica has all remaining records on its disk. Replicas get missing records from
// each other. The leader downloads those that no replica has.

var (
	errReplicasUnknown = errors.New("not all replicas are in sync and have reported an intact local log")
	errLeaderCorrupt   = errors.New("a local segment of the leader is corrupt or missing")
	errOnlyRemote      = errors.New("some records are only in the bucket")
	errNoSpareReplica  = errors.New("a replica lacks old records, and min.insync.replicas forbids re-replicating it")
)

// PrepareEmptyTier prepares the deletion of a partition's remote segments. It returns the log start offset that will
// apply afterwards. ready is true once every replica has all records from that offset on its disk; until then, each
// call takes one more step towards that state.
func (m *Manager) PrepareEmptyTier(ctx context.Context, id kafka.TopicIDPartition) (
	start int64, ready bool, err error,
) {
	s, known := m.survey(id)
	if !known {
		return 0, false, nil
	}
	cfg, highest := s.settings, slices.Max(s.starts)
	if cfg.RemoteStorageEnable {
		return 0, false, nil
	}
	start = min(s.state.tier.VisibleStart(), s.state.tier.End)
	if s.state.tier.Segments == 0 || breakage.DisableByDisks {
		start = max(start, slices.Min(s.starts)) // neither the bucket nor any replica has earlier records
	}
	if s.state.tier.Segments > 0 && highest > start {
		allowed, err := m.options.BeyondLocalRetention(ctx, s.topicPartition, cfg)
		if err != nil {
			if ctx.Err() == nil {
				s.warn("cannot disable tiered storage yet: failed to apply local retention to the remote segments; retrying",
					start, "err", err)
			}
			return 0, false, nil
		}
		start = max(start, min(allowed, highest))
	}
	if highest <= start {
		return start, true, nil
	}
	if start > s.state.tier.VisibleStart() {
		if err := s.moveLogStart(ctx, 0, start, true); err != nil {
			return 0, false, err
		}
	}
	s.completeReplicas(ctx, start)
	return 0, false, nil
}

// completeReplicas takes one step to give every replica the records from an offset on: it downloads them, hands the
// leadership to a replica that has them, or re-replicates a follower that lacks them.
func (s survey) completeReplicas(ctx context.Context, from int64) {
	switch err := s.obstacle(from); {
	case err != nil && !errors.Is(err, errOnlyRemote):
		s.warn("cannot disable tiered storage yet; the remote segments stay readable: see `firn cluster health`", from,
			"err", err)
	case s.HiddenEnd() != 0:
		// Wait while records are hidden: a re-replicated log would start at the remote end, and still lack the records.
	case err != nil:
		s.download(ctx, from)
	case s.log.LocalLogStartOffset() > from:
		s.handOver(ctx, from)
	default:
		s.rereplicateOne(from)
	}
}

// download copies the records that no replica has from the bucket into the leader's log.
func (s survey) download(ctx context.Context, from int64) {
	if s.downloading.Swap(true) { // a download of an earlier leader epoch still uses the same temporary files
		return
	}
	defer s.downloading.Store(false)
	s.downloadErr.Store(nil)
	err := s.manager.options.Download(ctx, s.id, s.log, func() bool { return !s.Config().RemoteStorageEnable })
	switch {
	case err == nil:
		s.manager.options.Logger.Info("downloaded the records that were only in the bucket, to disable tiered storage",
			"partition", s.topicPartition.String(), "local_start", s.log.LocalLogStartOffset())
	case ctx.Err() == nil && !errors.Is(err, storage.ErrSegmentsChanged):
		s.downloadErr.Store(&err)
		s.warn("cannot disable tiered storage yet: failed to download the records that are only in the bucket; retrying",
			from, "err", err)
	}
}

// obstacle returns an error if some replica lacks records at or after from, and cannot re-replicate them from another
// replica.
func (s survey) obstacle(from int64) error {
	switch {
	case slices.Max(s.starts) <= from:
		return nil
	case slices.Min(s.starts) > from:
		return errOnlyRemote
	case !hasSpareReplica(s.spec):
		return errNoSpareReplica
	}
	return nil
}

// DisablingObstacle returns why a partition that this broker leads keeps remote segments although its tiered storage is
// disabled. It returns nil if the segments will be deleted automatically, and for all other partitions.
func (p *Partition) DisablingObstacle() error {
	switch _, state, err := p.leading(kafka.NoLeaderEpoch); {
	case err != nil || p.Attached() || !p.isDisablingTier(state):
		return nil
	case p.corruptWhileDisabling(state):
		return errLeaderCorrupt
	}
	s, known := p.manager.survey(p.id)
	if !known {
		return errReplicasUnknown
	}
	err := s.obstacle(s.neededFrom(s.state.tier))
	if !errors.Is(err, errOnlyRemote) {
		return err
	}
	if failure := p.downloadErr.Load(); failure != nil {
		return fmt.Errorf("%w, and their download has failed: %w", err, *failure)
	}
	return nil
}

// DropRemote deletes just enough of the oldest records for the disabling of tiered storage to finish, and returns their
// offsets [from, to). Like other deleted records, they may be hidden first, to allow an undo. A dry run only returns
// the offsets.
func (m *Manager) DropRemote(ctx context.Context, id kafka.TopicIDPartition, dryRun bool) (from, to int64, err error) {
	s, known := m.survey(id)
	switch {
	case !known:
		return 0, 0, errReplicasUnknown
	case s.Config().RemoteStorageEnable:
		return 0, 0, fmt.Errorf("tiered storage is enabled for %s on its leader", s.topicPartition)
	}
	from = s.state.tier.VisibleStart()
	to = from
	for _, start := range slices.Sorted(slices.Values(s.starts)) {
		if s.obstacle(to) != nil {
			to = max(to, start)
		}
	}
	if dryRun || to == from {
		return from, to, nil
	}
	return from, to, s.moveLogStart(ctx, from, to, true)
}
