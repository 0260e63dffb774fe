package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/bench/load"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

// loadRequest holds the flags and arguments of `firn bench produce` and `firn bench e2e`.
type loadRequest struct {
	loadFlags
	topic benchTopic
}

func produceCommand() *cobra.Command {
	request := loadRequest{loadFlags: loadFlags{rateHelp: "0 for unlimited"}}
	cmd := &cobra.Command{
		Use:   "produce [TOPIC]",
		Short: "Measure producer throughput and acknowledgement latency",
		Long: "Produce records, and measure throughput and acknowledgement latency. Without TOPIC, the command\n" +
			"creates a topic firn-bench-… and deletes it at the end.\n\n" +
			"The exit status is 0 only if the cluster acknowledged every record that was due. A record still\n" +
			"unsent one second after --duration is reported as not sent. If you interrupt the command, it prints\n" +
			"the results so far.",
		Example: "  firn bench produce\n" +
			"  firn bench produce --rate 10MB --record-size 1k --acks all --partitions 4 --clients 2\n" +
			"  firn bench produce -n 1000000 -s 100 --compression zstd --batch-size 128k -f json\n" +
			"  firn bench produce --rate 5000 -c flush.messages=1 -b kafka:9092    # Kafka with an fsync for each batch",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	brokers := request.addTo(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*Produced, error) {
		options, err := request.check(cmd, args, 1)
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		return request.produce(cmd, brokers, options)
	})
}

func endToEndCommand() *cobra.Command {
	request := loadRequest{loadFlags: loadFlags{rateHelp: "must be positive"}}
	cmd := &cobra.Command{
		Use:   "e2e [TOPIC]",
		Short: "Measure end-to-end latency from producer to consumer",
		Long: "Produce at a fixed rate, consume the same records in this process, and measure the latency from the\n" +
			"time a record was due until it is received. The exit status is 0 only if every record was\n" +
			"acknowledged and received, and received only once if the producer is idempotent.\n\n" +
			"Without TOPIC, the command creates a topic firn-bench-… and deletes it at the end. In an existing\n" +
			"topic, it ignores records of other producers. It runs as many consumers as producers, but at most\n" +
			"one per partition.",
		Example: "  firn bench e2e --rate 10MB\n" +
			"  firn bench e2e --rate 2000 --linger 0s --acks 1 -d 1m -f json",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	brokers := request.addTo(cmd)
	setDefault(cmd.Flags(), "rate", "1000")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*EndToEnd, error) {
		options, err := request.check(cmd, args, load.StampBytes)
		if err == nil && request.rate.value == 0 {
			err = errors.New("--rate must be positive: end-to-end latency is measured at a fixed rate")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		return request.endToEnd(cmd, brokers, options)
	})
}

func (r *loadRequest) addTo(cmd *cobra.Command) *cli.BrokerFlag {
	brokers := cli.AddBrokerFlag(cmd)
	r.loadFlags.addFlags(cmd.Flags())
	r.topic.addFlags(cmd.Flags())
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 1)
	produce.CompleteSending(cmd)
	return brokers
}

// check validates the flags without contacting the cluster, and returns the producer options.
func (r *loadRequest) check(cmd *cobra.Command, args []string, smallest int) ([]kgo.Opt, error) {
	r.loadFlags.settle(cmd.Flags().Changed)
	if err := r.loadFlags.check(smallest); err != nil {
		return nil, err
	}
	if err := r.topic.settle(cmd, args, time.Now()); err != nil {
		return nil, err
	}
	return r.options()
}

// loading is a prepared benchmark: the load to generate, with its clients, settings and progress display.
type loading struct {
	*fleet
	load     load.Load
	settings loadSettings
	admin    *cli.Session
	progress *cli.Progress
}

// prepare sets up the topic, clients and load for a benchmark. If the result is not nil, the caller must release it
// with r.end, even after an error.
func (r *loadRequest) prepare(cmd *cobra.Command, brokers *cli.BrokerFlag, options []kgo.Opt) (*loading, error) {
	run, err := r.load(r.topic.name)
	if err != nil {
		return nil, err
	}
	seeds, err := brokers.Seeds()
	if err != nil {
		return nil, err
	}
	l := &loading{fleet: newFleet(cmd.Context(), brokers), load: run}
	if l.admin, err = l.connect(cmd.Context()); err != nil {
		return l, err
	}
	limits := records.NewTopicLimits(int32(r.BatchBytes))
	limit, err := r.topic.prepare(l.admin, limits)
	if err != nil {
		return l, err
	}
	if err := r.fits(&l.load, limits, limit); err != nil {
		return l, err
	}
	options = append(slices.Clip(options), kgo.ProducerBatchMaxBytesFn(limits.ForBatch))
	l.load.Clients, err = l.connectAll(cmd.Context(), slices.Repeat([][]kgo.Opt{options}, r.clients))
	if err != nil {
		return l, err
	}
	l.settings = r.describe(r.topic.name, seeds, limit)
	l.load.Observe = l.observe
	if !r.noProgress {
		l.progress = cli.NewProgress(cmd.ErrOrStderr(), time.Now())
	}
	return l, nil
}

// end closes the clients, after deleting the topic if the benchmark created it and --keep is not set.
func (r *loadRequest) end(l *loading) error {
	l.progress.End()
	var err error
	if l.admin != nil {
		err = r.topic.remove(l.admin)
	}
	l.close()
	return err
}

func (l *loading) observe(p load.Progress) {
	l.progress.Tick(time.Now(), func(time.Duration) string {
		text := fmt.Sprintf("%.0f s, %s acknowledged, %.2f MB/s", p.Elapsed.Seconds(), human.Count(int(p.Records), "record"),
			float64(p.RecentBytes)/1e6)
		if p.Failed > 0 {
			text += fmt.Sprintf(", %d failed", p.Failed)
		}
		if p.WarmUp {
			text = "warm-up: " + text
		}
		return text
	})
}

func (r *loadRequest) produce(cmd *cobra.Command, brokers *cli.BrokerFlag, options []kgo.Opt) (
	result *Produced, err error,
) {
	l, err := r.prepare(cmd, brokers, options)
	if l == nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.end(l)) }()
	if err != nil {
		return nil, err
	}
	produced, err := l.load.Run(l.ctx, cmd.Context())
	result = &Produced{Bench: "produce", Settings: l.settings, Results: produceResults{
		throughput:     newThroughput(produced.Records, produced.Bytes, produced.Elapsed),
		sendingResults: newSendingResults(&produced),
	}}
	if err := cmp.Or(err, context.Cause(cmd.Context())); err != nil {
		return result, err
	}
	return result, result.Results.failure(produced.FirstFailure)
}

func (r *loadRequest) endToEnd(cmd *cobra.Command, brokers *cli.BrokerFlag, options []kgo.Opt) (
	result *EndToEnd, err error,
) {
	l, err := r.prepare(cmd, brokers, options)
	if l == nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.end(l)) }()
	if err != nil {
		return nil, err
	}
	readers, err := r.readers(cmd.Context(), l)
	if err != nil {
		return nil, err
	}
	run := load.EndToEnd{Load: l.load, Readers: readers, ID: uint64(time.Now().UnixNano())}
	received, err := run.Run(l.ctx, cmd.Context())
	result = &EndToEnd{Bench: "e2e", Settings: l.settings, Results: endToEndResults{
		throughput:   newThroughput(received.Received, received.Bytes, received.Elapsed),
		Acknowledged: received.Produced.Records, Lost: received.Lost, Duplicates: received.Duplicates,
		sendingResults: newSendingResults(&received.Produced), ReceivedMs: newLatencyMs(received.Latency),
	}}
	if err := cmp.Or(err, context.Cause(cmd.Context())); err != nil {
		return result, err
	}
	return result, result.failure(received.FirstFailure)
}

// readers creates consumers that start at the current end offsets.
func (r *loadRequest) readers(interrupt context.Context, l *loading) ([]*kgo.Client, error) {
	reading := consume.Request{Follow: true, Offsets: records.OffsetRange{From: records.Bound{Kind: records.AtEnd}}}
	reading.Choice.Names = []string{r.topic.name}
	spans, err := reading.Spans(l.admin)
	if err != nil {
		return nil, err
	}
	var options [][]kgo.Opt
	for _, share := range deal(spans, r.clients) {
		options = append(options, []kgo.Opt{kgo.ConsumePartitions(consume.NewReading(share, 0).Begins()),
			kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(consume.FetchMaxWait)})
	}
	return l.connectAll(interrupt, options)
}
