package replica

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// If the log of a partition's only replica cannot be opened, consumers still get its uploaded records. The partition
// stays offline for everything else, and its files are not touched. The end of the log is unknown, so a request whose
// result depends on it gets the storage error, which clients retry without changing their position.

// isOfflineOnlyReplica reports whether the partition may serve a part of its offline log. A linked partition may not,
// because its consumers must be checked against the source.
func (p *Partition) isOfflineOnlyReplica() bool {
	if p.log != nil {
		return false
	}
	state := p.state.Load()
	return !state.deleted && state.replicas <= 1 && state.leader == p.manager.options.BrokerID && !state.linked()
}

// uploadedTier returns the tier state if the partition serves only its uploaded records, and otherwise nil.
func (p *Partition) uploadedTier() *image.TierState {
	if !p.isOfflineOnlyReplica() {
		return nil
	}
	if tier := p.state.Load().tier; tier != nil && tier.End > tier.VisibleStart() {
		return tier
	}
	return nil
}

// epochEnds returns where a leader epoch ends in the readable part of an offline log.
type epochEnds func(kafka.LeaderEpoch) (epochs.End, error)

// offlineBounds checks a fetch from the readable offsets [start, end) of an offline log. It returns a result without
// records, which is final unless readable is true.
func (p *Partition) offlineBounds(f *FetchPartition, params *FetchParams, start, end int64, endOf epochEnds) (
	result FetchResult, readable bool,
) {
	if err := p.checkEpoch(p.state.Load(), f.CurrentLeaderEpoch); err != nil {
		return failed(err), false
	}
	if params.Follower != nil || f.Offset >= end {
		return failed(p.fault), false
	}
	// Report the end that the log is known to have reached, so that no consumer takes the readable end for it.
	end = max(end, p.savedEnd)
	result = FetchResult{HighWatermark: end, LastStableOffset: end, LogStartOffset: start}
	if f.LastFetchedEpoch != kafka.NoLeaderEpoch {
		ours, err := endOf(f.LastFetchedEpoch)
		if err != nil {
			return failed(err), false
		}
		if !ours.Covers(f.LastFetchedEpoch, f.Offset) {
			result.Diverging = &ours
			return result, false
		}
	}
	if f.Offset < start {
		return failed(fmt.Errorf("fetch %s from %d, below its log start offset %d: %w",
			p.topicPartition, f.Offset, start, kafka.OffsetOutOfRange)), false
	}
	return result, !params.NoRecords
}

// offlineEpochEnd is the equivalent of EndOffsetForEpoch for an offline log that is readable from start on.
func (p *Partition) offlineEpochEnd(epoch, current kafka.LeaderEpoch, start int64, endOf epochEnds) (
	epochs.End, error,
) {
	if err := p.checkEpoch(p.state.Load(), current); err != nil {
		return epochs.Unknown(), err
	}
	end, err := endOf(epoch)
	return visibleEnd(end, epoch, start), err
}

// readUploaded is the equivalent of Manager.read for a partition with an uploadedTier.
func (p *Partition) readUploaded(tier *image.TierState, f *FetchPartition, params *FetchParams, maxBytes int) (
	FetchResult, *coldRead,
) {
	result, readable := p.offlineBounds(f, params, tier.VisibleStart(), tier.End, p.uploadedEpochEnd)
	if !readable {
		return result, nil
	}
	return result, &coldRead{
		partition: p, isolation: params.Isolation,
		request: storage.RemoteReadRequest{
			Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: true, UpTo: result.HighWatermark,
		},
	}
}

// findUploaded is the equivalent of FindOffset for a partition with an uploadedTier.
func (p *Partition) findUploaded(ctx context.Context, tier *image.TierState, query OffsetQuery) (
	storage.TimestampOffset, error,
) {
	if err := p.checkEpoch(p.state.Load(), query.CurrentLeaderEpoch); err != nil {
		return notFound, err
	}
	if query.Timestamp == TimestampEarliest {
		start := notFound
		start.Offset = tier.VisibleStart()
		return start, nil
	}
	if query.Timestamp >= 0 {
		search := RemoteLog.OffsetForTimestamp
		if query.Markers {
			search = RemoteLog.RecordOrMarkerSince
		}
		if found, ok, err := search(p.manager.options.Remote, ctx, p.id, query.Timestamp); ok || err != nil {
			return found, err
		}
	}
	return notFound, p.fault
}

// uploadedEpochEnd returns where a leader epoch ends according to the bucket. The newest epoch there may continue in
// the offline log, so it has no end: any real offset could make a consumer beyond it truncate its position.
func (p *Partition) uploadedEpochEnd(epoch kafka.LeaderEpoch) (epochs.End, error) {
	history := p.uploadedEpochs.Load()
	if history == nil || epoch > history.Latest() {
		return epochs.Unknown(), p.fault
	}
	return history.EndOf(epoch, math.MaxInt64), nil
}

// uploadedEpochsTimeout limits how long a read of the bucket delays the reopening of other logs.
const uploadedEpochsTimeout = 10 * time.Second

// loadUploadedEpochs reads the leader epochs of the partitions with an uploadedTier from the bucket, unless they have
// them. Consumers validate their positions against them before they fetch.
func (m *Manager) loadUploadedEpochs(ctx context.Context) {
	for _, p := range m.Partitions() {
		tier := p.uploadedTier()
		if tier == nil || p.uploadedEpochs.Load() != nil || m.options.Recall == nil {
			continue
		}
		reading, cancel := context.WithTimeout(ctx, uploadedEpochsTimeout)
		remote, err := m.options.Recall(reading, p.id, tier.End)
		expired := reading.Err() != nil
		cancel()
		if err == nil {
			p.uploadedEpochs.Store(&remote.Epochs)
			continue
		}
		m.options.Logger.Warn("failed to read the leader epochs of an offline log from tiered storage, retrying",
			"partition", p.topicPartition.String(), "err", err)
		if expired {
			return
		}
	}
}
