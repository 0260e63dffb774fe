package compaction

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
)

// Config holds the broker's log cleaner settings.
type Config struct {
	Enable            bool          // log.cleaner.enable
	Threads           int           // log.cleaner.threads
	DedupeBufferBytes int64         // log.cleaner.dedupe.buffer.size, shared by all workers
	LoadFactor        float64       // log.cleaner.io.buffer.load.factor
	MaxBytesPerSecond float64       // log.cleaner.io.max.bytes.per.second, shared by all workers
	Backoff           time.Duration // log.cleaner.backoff.ms: the sleep when there is nothing to clean
	// Standby adds a worker that cleans the internal topics while all Threads are busy. It is set unless
	// log.cleaner.threads is configured explicitly.
	Standby bool
}

// Options are the dependencies and settings of a Cleaner.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	Config     Config
	Heavy      *heavy.Budget    // makes compaction yield to live traffic; may be nil
	Now        func() time.Time // the wall clock, used for the age of records; nil means time.Now
	// Partitions lists the logs that are to be compacted.
	Partitions func() []kafka.TopicPartition
	// Find returns the copies of a log, indexed by storage.Copy. It returns none if the log is gone or not compacted.
	Find func(tp kafka.TopicPartition) []Log
	// Roll seals the active segment of a log, so that a pass requested through Compact covers the newest records.
	Roll func(tp kafka.TopicPartition) error
	// Directory returns the log directory of a partition, for metric labels.
	Directory func(tp kafka.TopicPartition) string
	// MaxPartitionSeries is the number of logs above which per-partition metrics are omitted.
	MaxPartitionSeries int
}
