package replica

import (
	"context"
	"math"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
)

// RemoteLog provides access to the remote segments of tiered partitions.
type RemoteLog interface {
	// Poll registers a consumer's fetch of the given partitions, and sets each one's ReadyBytes to the size of its records
	// that are already in memory. The caller must call end when the fetch is over.
	Poll(consumer any, partitions []storage.RemotePoll) (end func())
	// StartRead begins a read and returns at once. done is called exactly once: normally from another goroutine, but
	// before StartRead returns if the read cannot start. Cancelling ctx gives up the wait, not the download.
	StartRead(ctx context.Context, tp kafka.TopicIDPartition, req storage.RemoteReadRequest,
		done func(storage.RemoteReadResult, error))
	// CheckReadable tests whether the remote segment with the first records at or after offset can be read, bypassing all
	// caches.
	CheckReadable(ctx context.Context, tp kafka.TopicIDPartition, offset int64) error
	// OffsetForTimestamp finds the first remote record whose timestamp is at or after the given one (Unix ms).
	OffsetForTimestamp(ctx context.Context, tp kafka.TopicIDPartition, timestamp int64) (
		storage.TimestampOffset, bool, error)
	// RecordOrMarkerSince is like OffsetForTimestamp, but always counts transaction markers.
	RecordOrMarkerSince(ctx context.Context, tp kafka.TopicIDPartition, timestamp int64) (
		storage.TimestampOffset, bool, error)
	// MaxTimestamp finds the first remote record with the largest timestamp, if that is at least atLeast. It ignores the
	// segments from offset below on.
	MaxTimestamp(ctx context.Context, tp kafka.TopicIDPartition, atLeast, below int64) (
		storage.TimestampOffset, bool, error)
	// Skips returns the offset ranges at or above from that a reader of the query's time window can skip.
	Skips(ctx context.Context, tp kafka.TopicIDPartition, from int64, query skip.Query) (skip.List, error)
	// Lookup asks the indexes of the remote segments. The answer is valid even with an error.
	Lookup(ctx context.Context, tp kafka.TopicIDPartition, lookup skip.Lookup) (skip.Answer, error)
	// AdvanceStart commits a new log start offset for a tiered partition to the metadata.
	AdvanceStart(ctx context.Context, tp kafka.TopicIDPartition, offset int64) error
}

// Lookup returns the offset ranges that the partition's index rules out. The answer is valid even with an error. It may
// block on the object store.
func (p *Partition) Lookup(ctx context.Context, lookup skip.Lookup) (skip.Answer, error) {
	end := p.uploadedEnd()
	if end == 0 {
		return skip.Answer{}, nil
	}
	if p.Config().CleanupCompact && !p.Attached() {
		// Fetches prefer the local copy, which may still have a value or tombstone that compaction has removed remotely.
		end = min(end, p.log.LocalLogStartOffset())
	}
	lookup.To = min(lookup.To, end)
	return p.manager.options.Remote.Lookup(ctx, p.id, lookup)
}

// Skips returns the offset ranges at or above from that a reader of the query's time window can skip. It may block on
// the object store.
func (p *Partition) Skips(ctx context.Context, from int64, query skip.Query) (skip.List, error) {
	if from >= p.uploadedEnd() {
		return skip.List{}.Add(max(from, query.LateOffset), math.MaxInt64), nil
	}
	return p.manager.options.Remote.Skips(ctx, p.id, from, query)
}
