package source

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
)

// Range is the offsets [From, To) of a partition.
type Range struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
	Bytes     int64 `json:"bytes,omitempty"` // estimated size in the log
}

// String describes the range for messages.
func (r Range) String() string {
	return fmt.Sprintf("offsets %d to %d of partition %d", r.From, r.To-1, r.Partition)
}

// Wanted is the requested offset range of a partition.
type Wanted struct {
	Range
	LogStart int64
	LogEnd   int64 // the log end offset; −1 if it is unknown, or a position need not be checked against it
}

// Log is the log of a topic. Its methods are called concurrently.
type Log interface {
	// Objects returns, in offset order, the subranges of r whose stored size is known, with Bytes set.
	Objects(ctx context.Context, r Range) ([]Range, error)
	// Read visits the committed batches of records that overlap a range, in order. It may skip batches outside the
	// reader's time window. A batch is valid until visit returns. Offsets that are deleted end the read with a *GapError.
	Read(ctx context.Context, r Reading, visit func(record.Batch) error) error
	// Ends returns the current last stable offset of each partition. Only upserts of a compacted topic need them. It fails
	// without a broker.
	Ends(ctx context.Context) (map[int32]int64, error)
}

// Reading is a read request to a Log.
type Reading struct {
	Range
	Glance bool // only the first records are needed, so do not read ahead
	// Omitted, if not nil, counts the offsets that Read leaves out on purpose: markers, aborted records and skipped
	// batches. Any other offset without a record is missing from the log. It must be nil for a glance.
	Omitted *atomic.Int64
}

func (r Reading) omit(offsets int64) {
	if r.Omitted != nil && offsets > 0 {
		r.Omitted.Add(offsets)
	}
}

// GapError reports deleted offsets. Everything before From was read, and the log continues at To.
type GapError struct{ Range }

func (e *GapError) Error() string { return fmt.Sprintf("%s have been deleted", e.Range) }

// Lineage provides the leader epochs (KIP-320) and start offsets of a topic's partitions. A reader uses them to detect
// that a log has lost records.
type Lineage interface {
	// LeaderEpochs returns the current leader epoch of each partition that has one. It returns nil without
	// a broker.
	LeaderEpochs(ctx context.Context) (map[int32]int32, error)
	// LogEpochs returns the newest leader epoch in each partition's log, given the result of LeaderEpochs. It can be lower
	// than the leader's epoch if the log is a copy of another cluster's.
	LogEpochs(ctx context.Context, leaders map[int32]int32) (map[int32]int32, error)
	// EpochEnds returns the end offset of the leader epoch requested for each partition, and omits a partition for which
	// that is unknown. On a read replica or without a broker, the newest epoch ends at math.MaxInt64.
	EpochEnds(ctx context.Context, asked map[int32]int32) (map[int32]epochs.End, error)
	// KeptStart returns the first offset that is readable, or that an undo can still bring back. It returns math.MaxInt64
	// without a broker.
	KeptStart(ctx context.Context, partition int32) (int64, error)
}

// Compaction holds the topic settings that determine when tombstones are removed.
type Compaction struct {
	Compacts, Deletes bool          // whether cleanup.policy includes compact and delete, respectively
	DeleteRetention   time.Duration // delete.retention.ms
}
