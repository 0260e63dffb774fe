package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

// benchConsumeRequest holds the flags and arguments of `firn bench consume`.
type benchConsumeRequest struct {
	consume.Request
	duration       time.Duration
	clients        int
	maxBytes       cli.BytesFlag
	partitionBytes cli.BytesFlag
	minBytes       cli.BytesFlag
	maxWait        time.Duration
}

func consumeCommand() *cobra.Command {
	var request benchConsumeRequest
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Measure consumer throughput",
		Long: "Read a topic as fast as possible without a group, and measure throughput, including the time to\n" +
			"connect. The command reads from -o to the end offsets that the partitions have when it starts.\n" +
			"Records are decoded and discarded.",
		Example: "  firn bench consume flights\n" +
			"  firn bench consume flights -o @2013-01-15 -n 10000 -f json",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	request.addFlags(cmd.Flags())
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 1)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*Consumed, error) {
		if err := request.check(args); err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		return request.run(cmd, brokers)
	})
}

func (r *benchConsumeRequest) addFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&r.Offset, "offset", "o", "start", records.OffsetRangeHelp)
	flags.Int32SliceVarP(&r.Partitions, "partitions", "p", nil, "read only these partitions")
	flags.Int64VarP(&r.Limit, "records", "n", 0, "stop after this many records; 0 to read to the end")
	flags.DurationVarP(&r.duration, "duration", "d", 0, "stop after this time; 0 to read to the end")
	r.Isolation.AddFlag(flags)
	flags.IntVar(&r.clients, "clients", 1,
		"number of clients, at most one per partition; each has its own connections")
	r.maxBytes, r.partitionBytes, r.minBytes = 50<<20, 1<<20, 1
	flags.Var(&r.maxBytes, "fetch-max-bytes", "maximum bytes per fetch response")
	flags.Var(&r.partitionBytes, "fetch-partition-bytes", "maximum bytes per partition in a fetch response")
	flags.Var(&r.minBytes, "fetch-min-bytes", "minimum bytes per fetch response, until --fetch-max-wait expires")
	flags.DurationVar(&r.maxWait, "fetch-max-wait", consume.FetchMaxWait,
		"how long a broker may wait for --fetch-min-bytes")
	flags.BoolVar(&r.NoProgress, "no-progress", false, "do not show progress on a terminal")
}

// check validates the flags without contacting the cluster.
func (r *benchConsumeRequest) check(args []string) (err error) {
	r.Choice.Names = args
	if r.Offsets, err = records.ParseOffsetRange(r.Offset, time.Now()); err != nil {
		return err
	}
	switch {
	case r.Limit < 0:
		return errors.New("--records must not be negative")
	case r.duration < 0:
		return errors.New("--duration must not be negative")
	case r.clients < 1 || r.clients > maxClients:
		return fmt.Errorf("--clients must be between 1 and %d", maxClients)
	case r.partitionBytes < 1 || r.maxBytes < r.partitionBytes || r.maxBytes > maxFetchBytes:
		return fmt.Errorf("--fetch-max-bytes must be at most %d and no less than --fetch-partition-bytes", maxFetchBytes)
	case r.minBytes < 1 || r.minBytes > r.maxBytes:
		return errors.New("--fetch-min-bytes must be between 1 and --fetch-max-bytes")
	case r.maxWait < 10*time.Millisecond || r.maxWait > time.Minute:
		return errors.New("--fetch-max-wait must be between 10ms and 1m")
	}
	return nil
}

// maxFetchBytes is the upper limit of --fetch-max-bytes: the largest response that kgo accepts by default.
const maxFetchBytes = 100 << 20

// deal distributes the partitions in spans round-robin into at most shares non-empty sets, one for each client.
func deal(spans consume.TopicSpans, shares int) []consume.TopicSpans {
	var dealt []consume.TopicSpans
	place := 0
	for _, topic := range cli.SortedKeys(spans) {
		partitions := make([]int32, 0, len(spans[topic]))
		for partition := range spans[topic] {
			partitions = append(partitions, partition)
		}
		slices.Sort(partitions)
		for _, partition := range partitions {
			if len(dealt) < shares {
				dealt = append(dealt, consume.TopicSpans{})
			}
			share := dealt[place%shares]
			if share[topic] == nil {
				share[topic] = make(map[int32]records.Span)
			}
			share[topic][partition] = spans[topic][partition]
			place++
		}
	}
	return dealt
}

// These errors stop a run that has reached its limit. They are not failures.
var (
	errTimeUp = errors.New("--duration elapsed")
	errEnough = errors.New("--records reached")
)

// benchReading is the state of a running `bench consume`.
type benchReading struct {
	request *benchConsumeRequest
	counts  []*readerCount
	left    atomic.Int64 // the number of records left until the --records limit, if there is one
	began   time.Time
}

// readerCount counts the records and bytes that one client has read.
type readerCount struct {
	records, bytes atomic.Int64
	// When the first and the last fetch result were processed; safe to read once the client has stopped.
	first, last time.Time
	batch       *kgo.FetchPartition // the fetch result that held the most recent record
}

func (r *benchConsumeRequest) run(cmd *cobra.Command, brokers *cli.BrokerFlag) (*Consumed, error) {
	ctx, stop := context.WithCancelCause(cmd.Context())
	defer stop(nil)
	admin, err := brokers.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	spans, err := r.Spans(admin)
	if err != nil {
		return nil, err
	}
	if note := r.Held.Note(); note != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "firn: %s\n", note)
	}
	shares := deal(spans, r.clients)
	seeds, err := brokers.Seeds()
	if err != nil {
		return nil, err
	}
	b := &benchReading{request: r, began: time.Now()}
	b.left.Store(r.Limit)
	for range shares {
		b.counts = append(b.counts, &readerCount{})
	}
	if r.duration > 0 {
		defer time.AfterFunc(r.duration, func() { stop(errTimeUp) }).Stop()
	}
	var line *cli.Progress
	if !r.NoProgress {
		line = cli.NewProgress(cmd.ErrOrStderr(), b.began)
	}
	var readers, watcher sync.WaitGroup
	for i, share := range shares {
		readers.Go(func() {
			if err := b.read(ctx, brokers, share, b.counts[i]); err != nil {
				stop(err)
			}
		})
	}
	watching, stopWatching := context.WithCancel(ctx)
	watcher.Go(func() { b.watch(watching, line) })
	readers.Wait()
	stopWatching()
	watcher.Wait()
	line.End()
	if err = context.Cause(ctx); errors.Is(err, errTimeUp) || errors.Is(err, errEnough) {
		err = nil
	}
	return b.result(r.describe(seeds, spans, len(shares))), err
}

// read connects one client, and consumes the offset ranges in share.
func (b *benchReading) read(ctx context.Context, brokers *cli.BrokerFlag, share consume.TopicSpans, count *readerCount,
) error {
	reading := consume.NewReading(share, 0)
	if reading.Finished() {
		return nil
	}
	reading.Isolation = b.request.Isolation
	reading.Output = func(line []byte, fetched *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
		return line, b.take(count, fetched, record)
	}
	client, err := brokers.Connect(ctx, kgo.ConsumePartitions(reading.Begins()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchIsolationLevel(reading.Isolation.Level()),
		kgo.KeepControlRecords(),
		kgo.FetchMaxBytes(int32(b.request.maxBytes)), kgo.FetchMaxPartitionBytes(int32(b.request.partitionBytes)),
		kgo.FetchMinBytes(int32(b.request.minBytes)), kgo.FetchMaxWait(b.request.maxWait))
	if err != nil {
		return err
	}
	defer client.Close()
	return reading.Consume(client, bufio.NewWriter(io.Discard))
}

// take adds a record to count. It returns errEnough or errTimeUp instead once --records or --duration is reached.
func (b *benchReading) take(count *readerCount, fetched *kgo.FetchPartition, record *kgo.Record) error {
	if b.request.Limit > 0 && b.left.Add(-1) < 0 {
		return errEnough
	}
	if fetched != count.batch { // read the clock once per fetch result; doing so per record would distort the measurement
		now := time.Now()
		if limit := b.request.duration; limit > 0 && now.Sub(b.began) >= limit { // the timer may be late
			return errTimeUp
		}
		count.batch, count.last = fetched, now
		if count.first.IsZero() {
			count.first = count.last
		}
	}
	count.records.Add(1)
	count.bytes.Add(records.Size(record))
	return nil
}

// watch updates the progress line every second until ctx is done.
func (b *benchReading) watch(ctx context.Context, line *cli.Progress) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	before := int64(0)
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			records, bytes := b.total()
			line.Tick(now, func(elapsed time.Duration) string {
				return fmt.Sprintf("%.0f s, %s, %.2f MB/s", elapsed.Seconds(), human.Count(int(records), "record"),
					float64(bytes-before)/1e6)
			})
			before = bytes
		}
	}
}

func (b *benchReading) total() (records, bytes int64) {
	for _, count := range b.counts {
		records += count.records.Load()
		bytes += count.bytes.Load()
	}
	return records, bytes
}
