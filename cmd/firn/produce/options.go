package produce

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

const (
	acksAll = "all"
	// defaultLinger is the Java producer's default linger.ms since Kafka 4.
	defaultLinger = 5 * time.Millisecond
	// defaultBufferBytes is the default of --buffer-memory, which limits the records buffered when the input is faster
	// than the cluster.
	defaultBufferBytes = 256 << 20
	// recordRetries is the default retry limit for a record. After that, the broker's last error is returned.
	recordRetries = 10
)

// SendingFlags are the producer flags shared by `firn produce`, `firn bench`, `firn import` and `firn replay`.
type SendingFlags struct {
	Acks        string
	Idempotent  bool
	Compression string
	Partitioner string
	Linger      time.Duration
	BatchBytes  cli.BytesFlag // 0 uses the topic's max.message.bytes
	BufferBytes cli.BytesFlag
	Timeout     time.Duration
}

// AddFlags adds the flags to a command.
func (s *SendingFlags) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&s.Acks, "acks", acksAll,
		"acknowledgement to wait for: all (in-sync replicas), 1 (leader) or 0 (none)")
	flags.BoolVar(&s.Idempotent, "idempotent", true,
		"write each record once and in order, even when retrying; requires --acks all")
	flags.StringVarP(&s.Compression, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	flags.StringVar(&s.Partitioner, "partitioner", records.Murmur2,
		"murmur2 (by key, like the Java producer; sticky for records without a key), or one that ignores keys:\n"+
			"sticky (fill a batch for one partition, then switch), round-robin, random")
	flags.DurationVar(&s.Linger, "linger", defaultLinger, "time to wait for more records before sending a batch")
	flags.Var(&s.BatchBytes, "batch-size",
		"maximum batch size before compression, and so also record size (default the topic's max.message.bytes)")
	s.BufferBytes = defaultBufferBytes
	flags.Var(&s.BufferBytes, "buffer-memory",
		"memory for unsent records; reading pauses while it is full")
	flags.DurationVar(&s.Timeout, "timeout", 30*time.Second, "fail if the cluster acknowledges nothing for this long")
}

// AddTransactionalFlags adds only --compression, --batch-size and --timeout, for a command that always produces in
// transactions. The remaining fields of s are set to their defaults.
func (s *SendingFlags) AddTransactionalFlags(flags *pflag.FlagSet) {
	var all pflag.FlagSet
	s.AddFlags(&all)
	for _, name := range []string{"compression", "batch-size", "timeout"} {
		flags.AddFlag(all.Lookup(name))
	}
}

// CompleteSending registers shell completion for the SendingFlags.
func CompleteSending(cmd *cobra.Command) {
	cli.CompleteFlag(cmd, "acks", acksAll, "1", "0")
	cli.CompleteFlag(cmd, "compression", cli.SortedKeys(codecOptions())...)
	cli.CompleteFlag(cmd, "partitioner", records.Partitioners()...)
}

// Settle turns idempotence off if --acks is 0 or 1 and --idempotent was not set. given reports whether a flag was set
// on the command line.
func (s *SendingFlags) Settle(given func(flag string) bool) {
	if !given("idempotent") && s.Acks != acksAll && s.Acks != "-1" {
		s.Idempotent = false
	}
}

// Options validates the flags and returns the producer options.
func (s *SendingFlags) Options() ([]kgo.Opt, error) {
	switch {
	case s.Timeout <= 0:
		return nil, errors.New("--timeout must be positive")
	case s.Linger < 0 || s.Linger > time.Minute:
		return nil, errors.New("--linger must be between 0 and 1m")
	case s.BatchBytes != 0 && (s.BatchBytes < records.MinBatchBytes || s.BatchBytes > records.MaxBatchBytes):
		return nil, fmt.Errorf("--batch-size must be between %d and %d", records.MinBatchBytes, records.MaxBatchBytes)
	case s.BufferBytes < records.MinBatchBytes:
		return nil, fmt.Errorf("--buffer-memory must be at least %d", records.MinBatchBytes)
	}
	options := []kgo.Opt{kgo.RecordRetries(recordRetries), kgo.MaxBufferedBytes(int(s.BufferBytes)),
		kgo.ProducerLinger(s.Linger)}
	acks, ok := map[string]kgo.Acks{
		acksAll: kgo.AllISRAcks(), "-1": kgo.AllISRAcks(), "1": kgo.LeaderAck(), "0": kgo.NoAck(),
	}[s.Acks]
	if !ok {
		return nil, fmt.Errorf("unknown --acks %q: use all, 1 or 0", s.Acks)
	}
	options = append(options, kgo.RequiredAcks(acks))
	switch {
	case !s.Idempotent:
		options = append(options, kgo.DisableIdempotentWrite())
	case acks != kgo.AllISRAcks():
		return nil, errors.New("--idempotent requires --acks all")
	}
	codec, ok := codecOptions()[s.Compression]
	if !ok {
		return nil, fmt.Errorf("unknown --compression %q: use one of %s", s.Compression,
			strings.Join(cli.SortedKeys(codecOptions()), ", "))
	}
	partitioner, ok := records.NewPartitioner(s.Partitioner, s.stickiness())
	if !ok {
		return nil, fmt.Errorf("unknown --partitioner %q: use one of %s", s.Partitioner,
			strings.Join(slices.Sorted(slices.Values(records.Partitioners())), ", "))
	}
	return append(options, kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(partitioner)), nil
}

// stickiness returns how many bytes of keyless records go to one partition before switching: --batch-size, as in Java,
// or records.DefaultStickiness if that flag is not set.
func (s *SendingFlags) stickiness() int {
	if s.BatchBytes != 0 {
		return int(s.BatchBytes)
	}
	return records.DefaultStickiness
}

func codecOptions() map[string]kgo.CompressionCodec {
	return map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
}
