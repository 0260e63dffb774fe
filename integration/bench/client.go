//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/latency"
)

// clientRecordBytes is the size of a record of the rows with real clients.
const clientRecordBytes = 200

func clientRows() []entry {
	metrics := []report.Metric{report.Messages, report.Rate, report.CPUPerGB, report.Busy}
	row := func(name, what string, goals []report.Goal, run func(context.Context, *bench) (report.Result, error)) entry {
		return entry{Row: report.Row{
			Name: name, Section: "Real clients", Class: "A", What: what, Subject: "firn", Base: "Kafka", Metrics: metrics,
			Goals: goals, Seconds: 200,
		}, run: run}
	}
	transactions := row("kafka-producer-transactions", "Kafka's ProducerPerformance with 1 KiB records, 16 partitions, "+
		"acks=all, batch.size=131072 and linger.ms=5, in transactions of 10 ms",
		nil, func(ctx context.Context, b *bench) (report.Result, error) {
			return b.clientRow(ctx, transactionalProducer)
		})
	transactions.ByName, transactions.Seconds = true, 450
	return []entry{
		row("kgo-in", "franz-go produces 200 B records to one partition with acks=1 and otherwise its defaults",
			[]report.Goal{
				{Metric: report.Messages, Absolute: true, Value: 250_000}, {Metric: report.Messages, Value: 1},
			},
			func(ctx context.Context, b *bench) (report.Result, error) { return b.clientRow(ctx, kgoIn) }),
		row("kgo-out", "franz-go consumes 200 B records from one partition with its defaults",
			[]report.Goal{{Metric: report.Messages, Absolute: true, Value: 550_000}},
			func(ctx context.Context, b *bench) (report.Result, error) { return b.clientRow(ctx, kgoOut) }),
		transactions,
	}
}

// client is a real one: it does its work on a topic and returns what it has measured, report.Messages at least.
type client struct {
	// reads says that the topic must be full before.
	reads       bool
	overTLS     bool
	recordBytes int
	partitions  int // that it writes to, if more than one
	blocks      int // 0 leaves it to the effort
	// least records make a run worth its start.
	least int64
	run   func(ctx context.Context, b *bench, r *running, topic string, count int64) (report.Values, error)
}

// clientRow compares firn with Kafka as one client sees them.
func (b *bench) clientRow(ctx context.Context, made func(*bench) client) (report.Result, error) {
	kinds := []brokerKind{b.rival(firnOS), firnOS}
	sides := map[brokerKind]*clientSide{}
	work, broker := made(b), b.broker
	if work.overTLS {
		broker = b.brokerWithTLS
	}
	for _, kind := range kinds {
		r, err := broker(ctx, kind)
		if err != nil {
			return report.Result{}, err
		}
		if sides[kind], err = b.newClientSide(ctx, r, work); err != nil {
			return report.Result{}, err
		}
	}
	result, err := b.compare(ctx, comparison{
		subject: sides[firnOS].side, base: &sides[b.rival(firnOS)].side, steady: report.Messages, blocks: work.blocks,
	})
	for _, kind := range kinds {
		if work.reads && err == nil {
			err = sides[kind].drop(ctx)
		}
	}
	return result, err
}

// clientSide is a side with a topic that outlives a run.
type clientSide struct {
	side
	drop func(ctx context.Context) error
}

func (b *bench) newClientSide(ctx context.Context, r *running, work client) (*clientSide, error) {
	s := &clientSide{side: side{broker: r}}
	var topic string
	create := func(ctx context.Context) (err error) {
		topic, err = b.topic(ctx, r, max(work.partitions, 1), nil)
		if err == nil && work.partitions > 1 && len(r.nodes) == 1 { // createReplicated does it for a cluster
			err = r.prime(ctx, topic, work.partitions)
		}
		return err
	}
	s.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		count := max(bytes/int64(work.recordBytes), work.least)
		values, err := work.run(ctx, b, r, topic, count)
		if err != nil {
			return 0, nil, err
		}
		values[report.Rate] = values[report.Messages] * float64(work.recordBytes) / 1e6
		return count * int64(work.recordBytes), values, nil
	}
	s.drop = func(ctx context.Context) error { return r.drop(ctx, topic) }
	if !work.reads {
		s.before, s.after = create, s.drop
		return s, nil
	}
	if err := create(ctx); err != nil {
		return nil, err
	}
	// Enough for the longest run: what a client reads is read once.
	shape := largeShape()
	shape.RecordBytes = work.recordBytes
	batch, err := b.events.Encode(shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return nil, err
	}
	records := b.options.effort.mostPerRun / int64(work.recordBytes)
	if err := r.fill(ctx, topic, 1, batch, records/batch.Records+1); err != nil {
		return nil, err
	}
	return s, r.sync()
}

// prime writes a record to each partition, so that a short run does not measure the creation of their files.
func (r *running) prime(ctx context.Context, topic string, partitions int) error {
	producer, err := r.eagerProducer()
	if err != nil {
		return err
	}
	defer producer.Close()
	return errors.Join(produceToEach(ctx, producer, topic, partitions), r.sync())
}

func kgoIn(b *bench) client {
	return kgoProducer(b, clientRecordBytes, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
}

// timedEvery says which records of a real client are timed: the clock would slow it down if all were.
const timedEvery = 64

func kgoProducer(b *bench, recordBytes int, options ...kgo.Opt) client {
	values := b.events.Values(rand.New(rand.NewPCG(1, uint64(recordBytes))), 10_000, recordBytes)
	return client{recordBytes: recordBytes, least: 1000, run: func(
		ctx context.Context, _ *bench, r *running, topic string, count int64,
	) (report.Values, error) {
		producer, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.Address), kgo.DefaultProduceTopic(topic),
			kgo.ProducerBatchCompression(kgo.NoCompression()))...)
		if err != nil {
			return nil, err
		}
		defer producer.Close()
		var failure error // promises are called one after the other, and before Flush returns
		waits, began := latency.NewHistogram(), time.Now()
		untimed := func(_ *kgo.Record, err error) { failure = cmp.Or(failure, err) }
		for i := range count {
			promise := untimed
			if i%timedEvery == 0 {
				handed := time.Now()
				promise = func(record *kgo.Record, err error) {
					waits.Record(time.Since(handed))
					untimed(record, err)
				}
			}
			producer.Produce(ctx, &kgo.Record{Value: values[i%int64(len(values))]}, promise)
		}
		if err := producer.Flush(ctx); err != nil {
			return nil, err
		}
		return report.Values{
			report.Messages: float64(count) / time.Since(began).Seconds(),
			report.P50:      milliseconds(waits.Quantile(0.5)), report.P99: milliseconds(waits.Quantile(0.99)),
			report.Max: milliseconds(waits.Max()),
		}, failure
	}}
}

// messages is what a client has measured that tells only its rate.
func messages(perSecond float64, err error) (report.Values, error) {
	return report.Values{report.Messages: perSecond}, err
}

func kgoOut(*bench) client {
	return client{reads: true, recordBytes: clientRecordBytes, least: 1000, run: func(
		ctx context.Context, _ *bench, r *running, topic string, count int64,
	) (report.Values, error) {
		consumer, err := kgo.NewClient(kgo.SeedBrokers(r.Address), kgo.ConsumePartitions(
			map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
		if err != nil {
			return nil, err
		}
		defer consumer.Close()
		began := time.Now()
		for left := count; left > 0; {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return nil, err
			}
			left -= int64(fetches.NumRecords())
		}
		return messages(float64(count)/time.Since(began).Seconds(), nil)
	}}
}

// transactionalProducer runs Kafka's ProducerPerformance on the client's processor.
func transactionalProducer(b *bench) client {
	const size, class = 1 << 10, "org.apache.kafka.tools.ProducerPerformance"
	return client{recordBytes: size, partitions: 16, least: 200_000, blocks: b.options.effort.javaBlocks, run: func(
		ctx context.Context, b *bench, r *running, topic string, count int64,
	) (report.Values, error) {
		line := launch.Kafka{Lib: b.options.kafkaLib, Java: []string{"-Xmx512M", "-XX:+UseG1GC"}}.Tool(class,
			"--bootstrap-server", r.Address,
			"--topic", topic, "--num-records", strconv.FormatInt(count, 10), "--record-size", strconv.Itoa(size),
			"--throughput", "-1", "--warmup-records", strconv.FormatInt(count/3, 10),
			"--command-property", "batch.size=131072", "linger.ms=5", "acks=all",
			"--transactional-id", "bench-java", "--transaction-duration-ms", "10")
		command := exec.CommandContext(ctx, line[0], line[1:]...)
		var logged strings.Builder
		command.Stderr = &logged
		output, err := command.Output()
		if err != nil {
			return nil, fmt.Errorf("%s: %w\n%s%s", class, err, output, logged.String())
		}
		return messages(lastNumber(string(output), `([\d.]+) records/sec`))
	}}
}

// lastNumber is what the last match of a pattern holds.
func lastNumber(text, pattern string) (float64, error) {
	found := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	if len(found) == 0 {
		return 0, fmt.Errorf("there is no %s in what was printed:\n%s", pattern, text)
	}
	return strconv.ParseFloat(found[len(found)-1][1], 64)
}
