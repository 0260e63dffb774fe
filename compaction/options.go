package compaction

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
)

// Config is what the pool is told by the broker's settings.
type Config struct {
	Enable            bool          // log.cleaner.enable
	Threads           int           // log.cleaner.threads
	DedupeBufferBytes int64         // log.cleaner.dedupe.buffer.size, of all workers together
	LoadFactor        float64       // log.cleaner.io.buffer.load.factor
	MaxBytesPerSecond float64       // log.cleaner.io.max.bytes.per.second, of all workers together
	Backoff           time.Duration // log.cleaner.backoff.ms: between two looks when there is nothing to clean
	// Standby adds a worker that cleans the internal topics while all Threads are busy. It is set unless
	// log.cleaner.threads is.
	Standby bool
}

// Options are what a Cleaner is made of.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	Config     Config
	Heavy      *heavy.Budget    // may be nil
	Now        func() time.Time // the wall clock, for the age of records; nil: time.Now
	// Partitions lists the logs that are to be compacted.
	Partitions func() []kafka.TopicPartition
	// Find finds the copies of one of them, in the order of storage.Copy; none says that it is gone, or not to be
	// compacted.
	Find func(tp kafka.TopicPartition) []Log
	// Roll seals the active segment of a log, so that a forced pass reaches what was written last.
	Roll func(tp kafka.TopicPartition) error
	// Directory names the log directory of a log, for metrics.
	Directory func(tp kafka.TopicPartition) string
	// MaxPartitionSeries is how many logs may have series of their own; with more of them there are none.
	MaxPartitionSeries int
}
