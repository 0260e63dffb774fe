package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/bench/load"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/demo"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/internal/query/records"
)

// Command is `firn bench`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use:   "bench",
		Short: "Measure client throughput and latency",
		Long: "Measure the throughput and latency that clients get from any Kafka cluster. -f json prints settings\n" +
			"and results as one object. Values look like real events, so they compress realistically. MB means\n" +
			"1,000,000 bytes of keys and values.\n\n" +
			"With --rate, each record is due at a fixed time, and latency counts from that time even if the\n" +
			"client or the cluster is late. A pause of the cluster therefore counts for every record that had to\n" +
			"wait. The row \"due to sent\" shows the delay before sending: if it is not small compared with the\n" +
			"other rows, this process or its machine was the bottleneck, or the buffer was full.\n\n" +
			"Without --rate, each client sends as fast as it can, and throughput is the result. Latency then\n" +
			"counts from the produce call, and is mostly time in the client's buffer (--buffer-memory). --linger\n" +
			"is always part of the latency.\n\n" +
			"The client needs CPU too: for comparisons, run it on another machine or on dedicated cores. A JVM\n" +
			"broker needs a much longer --warm-up: about 10 GB of the same traffic on one core.",
	},
		produceCommand(),
		consumeCommand(),
		endToEndCommand(),
	)
}

const (
	// defaultDuration applies if neither --duration nor --records is given.
	defaultDuration = 10 * time.Second
	// defaultBuffer is the Java client's default buffer.memory. A larger buffer only adds latency.
	defaultBuffer = 32 << 20
	// The benchmark reuses a pool of generated record values: about valueBytes in total, and between leastValues and
	// mostValues of them. The pool spans several typical batches, so compression sees no repeats.
	valueBytes  = 4 << 20
	leastValues = 16
	mostValues  = 10_000
	maxClients  = 1000
	maxKeys     = 10_000_000
	// idempotentInFlight is the most in-flight requests that a broker can deduplicate, and the Java client's default.
	idempotentInFlight = 5
	maxInFlight        = 1000
)

// loadFlags are the producer flags of `bench produce` and `bench e2e`.
type loadFlags struct {
	produce.SendingFlags
	recordBytes cli.BytesFlag
	rate        rateFlag
	records     int64
	duration    time.Duration
	warmUp      time.Duration
	clients     int
	inFlight    int
	keys        int
	seed        uint64
	noProgress  bool
	rateHelp    string // the end of the --rate help text, which says whether 0 is allowed
}

func (l *loadFlags) addFlags(flags *pflag.FlagSet) {
	l.SendingFlags.AddFlags(flags)
	setDefault(flags, "buffer-memory", fmt.Sprint(defaultBuffer))
	l.recordBytes = 1 << 10
	flags.VarP(&l.recordBytes, "record-size", "s", "size of each record's value")
	flags.Var(&l.rate, "rate", "send rate per second: 5000 (records), 10MB or 10MiB (of keys and values); "+l.rateHelp)
	flags.Int64VarP(&l.records, "records", "n", 0, "stop after this many records; 0 to run for --duration")
	flags.DurationVarP(&l.duration, "duration", "d", 0, "stop after this time (default 10s, unless --records is set)")
	flags.DurationVar(&l.warmUp, "warm-up", time.Second, "send for this long before the measurement starts")
	flags.IntVar(&l.clients, "clients", 1, "number of clients, which share the rate; each has its own connections")
	flags.IntVar(&l.inFlight, "in-flight", idempotentInFlight,
		"maximum unacknowledged requests per client and broker; fixed for an idempotent producer")
	flags.IntVar(&l.keys, "keys", 0, "number of distinct keys; 0 for no keys")
	flags.Uint64Var(&l.seed, "seed", 1, "random seed for keys and values")
	flags.BoolVar(&l.noProgress, "no-progress", false, "do not show progress on a terminal")
}

// setDefault overrides the default of a flag that is shared with other commands.
func setDefault(flags *pflag.FlagSet, name, value string) {
	flag := flags.Lookup(name)
	if err := flag.Value.Set(value); err != nil {
		panic(err) // a programming error
	}
	flag.DefValue = value
}

// settle sets the defaults that depend on other flags. The function given reports whether a flag was set on the command
// line.
func (l *loadFlags) settle(given func(flag string) bool) {
	l.SendingFlags.Settle(given)
	if l.records == 0 && !given("duration") {
		l.duration = defaultDuration
	}
}

// check validates the flags without contacting the cluster. smallest is the command's minimum record size.
func (l *loadFlags) check(smallest int) error {
	switch {
	case l.recordBytes < cli.BytesFlag(smallest):
		return fmt.Errorf("--record-size must be at least %d", smallest)
	case l.recordBytes > records.MaxBatchBytes:
		return fmt.Errorf("--record-size must be at most %d", records.MaxBatchBytes)
	case l.records < 0:
		return errors.New("--records must not be negative")
	case l.duration < 0 || l.warmUp < 0:
		return errors.New("--duration and --warm-up must not be negative")
	case l.duration == 0 && l.records == 0:
		return errors.New("the run has no end: use --duration or --records")
	case l.clients < 1 || l.clients > maxClients:
		return fmt.Errorf("--clients must be between 1 and %d", maxClients)
	case l.inFlight < 1 || l.inFlight > maxInFlight:
		return fmt.Errorf("--in-flight must be between 1 and %d", maxInFlight)
	case l.Idempotent && l.inFlight != idempotentInFlight:
		return fmt.Errorf("--in-flight requires --idempotent=false: an idempotent producer uses %d", idempotentInFlight)
	case l.keys < 0 || l.keys > maxKeys:
		return fmt.Errorf("--keys must be between 0 and %d", maxKeys)
	}
	return nil
}

// options returns the producer options.
func (l *loadFlags) options() ([]kgo.Opt, error) {
	options, err := l.Options()
	if err == nil && !l.Idempotent {
		options = append(options, kgo.MaxProduceRequestsInflightPerBroker(l.inFlight))
	}
	return options, err
}

// keyNames generates the record keys, which all have the same length.
func (l *loadFlags) keyNames() [][]byte {
	keys := make([][]byte, l.keys)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "key-%07d", i)
	}
	return keys
}

// load builds a load.Load for topic from the flags. The caller must set its Clients.
func (l *loadFlags) load(topic string) (load.Load, error) {
	flights, err := demo.Flights()
	if err != nil {
		return load.Load{}, err
	}
	count := min(max(valueBytes/int(l.recordBytes), leastValues), mostValues)
	return load.Load{
		Topic: topic, Seed: l.seed, Keys: l.keyNames(),
		Values:    flights.Values(rand.New(rand.NewPCG(l.seed, uint64(l.recordBytes))), count, int(l.recordBytes)),
		PerSecond: l.perSecond(), WarmUp: l.warmUp, Duration: l.duration, Records: l.records, Timeout: l.Timeout,
	}, nil
}

// payloadBytes returns the size of one record's key and value.
func (l *loadFlags) payloadBytes() int64 {
	if l.keys > 0 {
		return int64(l.recordBytes) + int64(len("key-0000000"))
	}
	return int64(l.recordBytes)
}

// perSecond returns the rate in records per second, or 0 for unlimited.
func (l *loadFlags) perSecond() float64 { return l.rate.records(l.payloadBytes()) }

// fits returns an error if a record exceeds a size limit of the topic or the producer.
func (l *loadFlags) fits(run *load.Load, limits *records.TopicLimits, limit records.TopicLimit) error {
	record := &kgo.Record{Topic: run.Topic, Value: run.Values[0]}
	if len(run.Keys) > 0 {
		record.Key = run.Keys[0]
	}
	most := min(int64(limit.MaxBytes), int64(cmp.Or(l.BatchBytes, records.MaxBatchBytes)))
	size := records.Size(record)
	if size+records.BatchOverhead <= most && size <= int64(l.BufferBytes) {
		return nil
	}
	return fmt.Errorf("--record-size %d: %w", int64(l.recordBytes), l.Explain(limits, record, kerr.MessageTooLarge))
}

// fleet holds the Kafka clients of a benchmark and their shared context.
type fleet struct {
	// ctx is cancelled when any client can no longer reach the cluster, or shortly after an interrupt. Cancelling it
	// abandons in-flight requests.
	ctx      context.Context
	cancel   context.CancelCauseFunc
	brokers  *cli.BrokerFlag
	sessions []*cli.Session
	unwatch  []func()
}

func newFleet(interrupt context.Context, brokers *cli.BrokerFlag) *fleet {
	f := &fleet{brokers: brokers}
	f.ctx, f.cancel = context.WithCancelCause(context.WithoutCancel(interrupt))
	f.unwatch = append(f.unwatch, cli.AfterInterruptGrace(interrupt, func() { f.cancel(context.Cause(interrupt)) }))
	return f
}

// connect creates a Kafka client and adds it to the fleet.
func (f *fleet) connect(interrupt context.Context, options ...kgo.Opt) (*cli.Session, error) {
	client, release, err := f.brokers.ConnectBeyond(interrupt, options...)
	if err != nil {
		return nil, err
	}
	release()
	f.sessions = append(f.sessions, client)
	stop := context.AfterFunc(client.Ctx, func() { f.cancel(context.Cause(client.Ctx)) })
	f.unwatch = append(f.unwatch, func() { stop() })
	return client, nil
}

// connectAll adds one client for each set of options.
func (f *fleet) connectAll(interrupt context.Context, options [][]kgo.Opt) ([]*kgo.Client, error) {
	clients := make([]*kgo.Client, 0, len(options))
	for _, its := range options {
		client, err := f.connect(interrupt, its...)
		if err != nil {
			return nil, err
		}
		clients = append(clients, client.Client)
	}
	return clients, nil
}

func (f *fleet) close() {
	for _, stop := range f.unwatch {
		stop()
	}
	for _, client := range f.sessions {
		client.Close()
	}
	f.cancel(nil)
}
