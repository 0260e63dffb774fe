package replica

import (
	"fmt"
	"math"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// An only replica without uploaded records serves the sealed segments of its offline log, by the rules of uploaded.go.

// servesSealed reports whether the partition serves only p.sealed, and returns its visible start offset.
func (p *Partition) servesSealed() (start int64, serves bool) {
	if p.sealed == nil || !p.isOfflineOnlyReplica() || p.uploadedTier() != nil {
		return 0, false
	}
	start = p.sealed.Start
	if p.state.Load().tier != nil {
		start = max(start, p.state.Load().tier.VisibleStart())
	}
	return start, start < p.sealed.End
}

// sealedLimit returns the offset from which a reader gets the storage error. The outcome of a transaction that is open
// at the end of the sealed segments is unknown.
func (p *Partition) sealedLimit(isolation Isolation) int64 {
	if isolation == ReadCommitted {
		return p.sealed.Stable
	}
	return p.sealed.End
}

// readSealed is the equivalent of Manager.read for a partition that servesSealed. It may wait for the disk.
func (p *Partition) readSealed(start int64, f *FetchPartition, params *FetchParams, maxBytes int, atLeastOne bool,
) FetchResult {
	upTo := p.sealedLimit(params.Isolation)
	result, readable := p.offlineBounds(f, params, start, upTo, p.sealedEpochEnd)
	if !readable {
		return result
	}
	read, err := p.sealed.Log().Read(storage.ReadRequest{
		Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: atLeastOne, UpTo: upTo, Tally: params.tally,
		WithAborted: params.Isolation == ReadCommitted,
	})
	switch {
	case err != nil:
		return failed(fmt.Errorf("fetch %s from %d: %w", p.topicPartition, f.Offset, err))
	case params.tally == nil:
		result.Region, result.Aborted = read.Region, read.Aborted
	case read.Size > 0: // waiting cannot enlarge the result
		result.counted = max(read.Size, params.MinBytes)
	}
	return result
}

// findSealed is the equivalent of FindOffset for a partition that servesSealed.
func (p *Partition) findSealed(start int64, query OffsetQuery) (storage.TimestampOffset, error) {
	if err := p.checkEpoch(p.state.Load(), query.CurrentLeaderEpoch); err != nil {
		return notFound, err
	}
	log := p.sealed.Log()
	if query.Timestamp == TimestampEarliest {
		return at(log, start), nil
	}
	if query.Timestamp >= 0 && start == p.sealed.Start {
		search := log.OffsetForTimestamp
		if query.Markers {
			search = log.RecordOrMarkerSince
		}
		if found, ok, err := search(query.Timestamp, p.sealedLimit(query.Isolation)); ok || err != nil {
			return found, err
		}
	}
	return notFound, p.fault
}

// sealedEpochEnd is like uploadedEpochEnd, for the sealed segments.
func (p *Partition) sealedEpochEnd(epoch kafka.LeaderEpoch) (epochs.End, error) {
	history := p.sealed.Log().Epochs()
	if epoch > history.Latest() {
		return epochs.Unknown(), p.fault
	}
	return history.EndOf(epoch, math.MaxInt64), nil
}
