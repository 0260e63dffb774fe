package storage

import (
	"cmp"
	"math"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Config holds the topic settings that apply to a log. Log.SetConfig changes it while the log is in use.
type Config struct {
	SegmentBytes       int64 // segment.bytes; 0 = Kafka's default of 1 GiB
	SegmentMs          int64 // segment.ms, measured by record timestamps; 0 = Kafka's default of seven days
	SegmentJitterMs    int64 // segment.jitter.ms: segments roll up to this much earlier
	SegmentIndexBytes  int32 // segment.index.bytes; 0 = Kafka's default of 10 MiB
	IndexIntervalBytes int32 // index.interval.bytes; 0 = an entry for every batch but a segment's first
	// FlushMessages is flush.messages: an append waits for a flush if it leaves at least this many records unflushed. 0
	// disables it.
	FlushMessages   int64
	FlushMs         int64         // flush.ms: unflushed records are flushed after that time; 0 = off
	FileDeleteDelay time.Duration // file.delete.delay.ms: how long a deleted log's files are kept
	// Linked marks a copy of another cluster's log, which may receive years of history within minutes. SegmentMs is
	// then measured by the broker's clock; by record timestamps, a sparse history would roll a segment for every batch.
	// See also maxCopiedProducers.
	Linked bool
}

// Kafka's defaults for the Config fields in which 0 means unset.
const (
	defaultSegmentBytes      = 1 << 30
	defaultSegmentMs         = int64(7 * 24 * time.Hour / time.Millisecond)
	defaultSegmentIndexBytes = 10 << 20
)

// maxSegmentSize is the largest segment whose positions fit the index's int32.
const maxSegmentSize = math.MaxInt32

func (c Config) withDefaults() Config {
	c.SegmentBytes = min(cmp.Or(c.SegmentBytes, defaultSegmentBytes), maxSegmentSize)
	c.SegmentMs = cmp.Or(c.SegmentMs, defaultSegmentMs)
	c.SegmentIndexBytes = cmp.Or(c.SegmentIndexBytes, int32(defaultSegmentIndexBytes))
	if c.FlushMessages <= 0 {
		c.FlushMessages = math.MaxInt64
	}
	if c.FlushMs <= 0 {
		c.FlushMs = math.MaxInt64
	}
	return c
}

// FlushPolicy determines when appended records are flushed without an explicit request.
type FlushPolicy int32

const (
	// FlushGroup is group commit: it requests a flush after 10 ms or 1 MiB, or as soon as a request waits. The high
	// watermark does not advance past the flushed offset.
	FlushGroup FlushPolicy = iota
	// FlushOS leaves writeback to the operating system and relies on replication for durability, as Kafka does. Segments
	// are still flushed when they are sealed, so that recovery at startup is limited to the active ones.
	FlushOS
	// FlushSoon requests a flush within a second. Commits do not wait for it, because other replicas have the records.
	FlushSoon
)

// String returns "group", "os" or "soon".
func (p FlushPolicy) String() string {
	switch p {
	case FlushOS:
		return "os"
	case FlushSoon:
		return "soon"
	}
	return "group"
}

// Store is the part of the broker's state database that belongs to logs. It holds their saved offsets, segment states,
// producer checkpoints and checksums, and the state of moves and rewrites.
type Store interface {
	// Get returns the value of key, or nil when there is none.
	Get(key []byte) ([]byte, error)
	// Set stores a value. It is visible at once, but becomes durable only later. Writes become durable in the order of the
	// calls.
	Set(key, value []byte) error
	// Delete removes a key, which need not exist.
	Delete(key []byte) error
	// Scan visits all keys with a prefix in order. Key and value are valid during the visit only.
	Scan(prefix []byte, visit func(key, value []byte) error) error
}

// RecoveryCut describes what recovery truncated after an unclean shutdown: data at or above the flushed offset, which
// was never reported as durable.
type RecoveryCut struct {
	TopicPartition  kafka.TopicPartition
	Offset          int64  // the log end offset after the cut
	File            string // the segment file with the first invalid batch
	Position        int64  // the byte position of the first invalid batch in File
	Bytes           int64  // bytes removed, including later segments
	SegmentsRemoved int
	Reason          string
}

// Events are optional callbacks. They run on the goroutine that caused the event, which may hold locks of the log, and
// must not block.
type Events struct {
	SegmentRolled func(tp kafka.TopicPartition, baseOffset int64)
	RecoveryCut   func(cut RecoveryCut)
	IndexRebuilt  func(segment string, reason error)
	LogOffline    func(tp kafka.TopicPartition, err error)
	// Called when a segment is found corrupt or missing; the log stays online.
	LogDamaged      func(tp kafka.TopicPartition)
	DirectoryFailed func(dir string, err error)
	// Called after the oldest local segments were deleted.
	LocalStartMoved func(tp kafka.TopicPartition)
}
