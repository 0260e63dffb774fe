package compaction

import (
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
)

// Log is the cleaner's interface to the local or the remote copy of a log. If the log is truncated or deleted during a
// pass, its methods return errors that end the pass safely.
type Log interface {
	// State returns the current state of the log.
	State() (LogState, error)
	// Open opens the sealed segment with the given base offset.
	Open(baseOffset int64) (Source, error)
	// Replace starts writing a segment that, once committed, replaces the sealed segments with base offsets in [firstBase,
	// endBase).
	Replace(firstBase, endBase int64) (Sink, error)
	// SetCleaned durably records the cleaned offset, and the tombstones and markers left for a later pass.
	SetCleaned(cleaned storage.Cleaned) error
	Transactions
}

// Prefetcher is an optional interface for a Log whose segments are slow to open and should be fetched in advance.
type Prefetcher interface {
	// ReadAhead announces that the caller will open the segments below endOffset in order, one at a time. Calling stop
	// ends the prefetching.
	ReadAhead(endOffset int64) (stop func())
}

// Transactions gives access to a log's transaction and producer state.
type Transactions interface {
	// AbortedTransactions returns the aborted transactions that overlap [start, end), sorted by first offset. end must not
	// exceed the last stable offset.
	AbortedTransactions(start, end int64) ([]storage.AbortedTransaction, error)
	// LastRecordsOfProducers returns the last record of each known producer, by producer id.
	LastRecordsOfProducers() map[int64]storage.LastRecord
}

// Source reads a segment from its first batch to its last.
type Source interface {
	// Next returns the next batch with its checksum verified, or io.EOF. The batch is valid until the next call.
	Next() (record.Batch, error)
	Close()
}

// Sink writes a replacement segment. The pass always calls Abort at the end, even after Commit.
type Sink interface {
	// Append adds whole batches, in offset order.
	Append(batches []byte) error
	// KeepAborted adds an entry to the transaction index. Entries are added in order of last offset.
	KeepAborted(aborted storage.AbortedTransaction)
	// Commit installs the segment atomically and durably.
	Commit() error
	// Abort discards the segment unless it was committed.
	Abort()
}

// LogState is the input for deciding which part of a log may be cleaned, and whether a pass is worthwhile.
type LogState struct {
	// Oldest first; the last is the active segment or, in the remote copy, a placeholder for the records not uploaded yet.
	Segments []Segment
	// LastStable is the offset at which cleaning must stop: the last stable offset, or a lower one, such as the flushed
	// offset or the end of the remote segments.
	LastStable int64
	Cleaned    storage.Cleaned
	// CleanedElsewhere is the offset up to which all other copies of the log (replicas, the bucket, a coordinator's loaded
	// state) are cleaned, or math.MaxInt64 if there are none. Tombstones above it are kept, because another copy could
	// bring the deleted record back.
	CleanedElsewhere int64
	// Partial is set if the log has earlier records that only another copy holds.
	Partial bool
	// Replicated is set if other replicas may build their producer state from the batches of this copy.
	Replicated bool
	// Awaited is set if some sealed segments cannot be cleaned until they are uploaded, replicated or backed up. A pass
	// requested through Cleaner.Compact waits for them.
	Awaited bool
	// Blocked says why some sealed segments cannot be cleaned until another program has read them, or is nil. A pass
	// requested through Cleaner.Compact that ends meanwhile reports it.
	Blocked error
	// Held forbids all cleaning passes, as under a legal hold. Deferred allows only the passes requested through
	// Cleaner.Compact.
	Held, Deferred bool
	Settings       Settings
}

// begin returns the base offset of the first segment, or -1 if there is none.
func (v LogState) begin() int64 {
	if len(v.Segments) == 0 {
		return -1
	}
	return v.Segments[0].BaseOffset
}

// Segment is one segment of a LogState. Times are Unix milliseconds, or −1 if unknown.
type Segment struct {
	BaseOffset     int64
	EndOffset      int64 // the next segment's base offset, or the log end offset
	Size           int64
	IndexBytes     int64 // size of its largest index or, for a remote segment, of its whole tail
	FirstTimestamp int64 // max timestamp of the first batch or, for a remote segment, the segment's min timestamp
	LastTimestamp  int64 // max record timestamp, or the time of the last append if there is none
	LastAppendedAt int64 // broker time of the last append
}

// Settings are the topic settings that affect compaction.
type Settings struct {
	MinDirtyRatio     float64 // min.cleanable.dirty.ratio
	MinLagMs          int64   // min.compaction.lag.ms
	MaxLagMs          int64   // max.compaction.lag.ms
	DeleteRetentionMs int64   // delete.retention.ms
	SegmentBytes      int64   // segment.bytes
	IndexBytes        int64   // segment.index.bytes
	// Codec and Level are the topic's codec and compression level if compression.type is gzip, lz4 or zstd. Otherwise
	// Codec is record.None. Batches with another codec are recompressed at the default level.
	Codec record.Codec
	Level int
}

// level returns the compression level for recompressing a batch with the given codec.
func (s Settings) level(codec record.Codec) int {
	if codec == s.Codec {
		return s.Level
	}
	return record.DefaultLevel
}
