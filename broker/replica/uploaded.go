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

// uploadedTier returns the tier state if the partition serves only its uploaded records, and otherwise nil. A linked
// partition does not, because its consumers must be checked against the source.
func (p *Partition) uploadedTier() *image.TierState {
	if p.log != nil {
		return nil
	}
	state := p.state.Load()
	if state.deleted || state.replicas > 1 || state.leader != p.manager.options.BrokerID || state.linked() ||
		state.tier == nil || state.tier.End <= state.tier.VisibleStart() {
		return nil
	}
	return state.tier
}

// readUploaded is the equivalent of Manager.read for a partition with an uploadedTier.
func (p *Partition) readUploaded(tier *image.TierState, f *FetchPartition, params *FetchParams, maxBytes int) (
	FetchResult, *coldRead,
) {
	if err := p.checkEpoch(p.state.Load(), f.CurrentLeaderEpoch); err != nil {
		return failed(err), nil
	}
	if params.Follower != nil || f.Offset >= tier.End {
		return failed(p.fault), nil
	}
	// Report the end that the log is known to have reached, so that no consumer takes the remote end for it.
	end := max(tier.End, p.savedEnd)
	result := FetchResult{HighWatermark: end, LastStableOffset: end, LogStartOffset: tier.VisibleStart()}
	if f.LastFetchedEpoch != kafka.NoLeaderEpoch {
		ours, err := p.uploadedEpochEnd(f.LastFetchedEpoch)
		if err != nil {
			return failed(err), nil
		}
		if !ours.Covers(f.LastFetchedEpoch, f.Offset) {
			result.Diverging = &ours
			return result, nil
		}
	}
	if f.Offset < result.LogStartOffset {
		return failed(fmt.Errorf("fetch %s from %d, below its log start offset %d: %w",
			p.topicPartition, f.Offset, result.LogStartOffset, kafka.OffsetOutOfRange)), nil
	}
	if params.NoRecords {
		return result, nil
	}
	return result, &coldRead{
		partition: p, isolation: params.Isolation,
		request: storage.RemoteReadRequest{
			Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: true, UpTo: end,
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
		if cancel(); err == nil {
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
