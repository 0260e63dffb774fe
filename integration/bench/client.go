//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

func clientRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "kafka-producer-transactions", Section: "Real clients", Class: "A", Subject: "firn", Base: "Kafka",
			What: "Kafka's ProducerPerformance with 1 KiB records, 16 partitions, acks=all, batch.size=131072 and " +
				"linger.ms=5, in transactions of 10 ms",
			Metrics: []report.Metric{report.Messages, report.Rate, report.CPUPerGB, report.Busy},
			ByName:  true, Seconds: 450,
		},
		run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.clientRow(ctx, transactionalProducer)
		},
	}}
}

// client is a real one: it does its work on a topic and returns what it has measured, report.Messages at least.
type client struct {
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
	sides := map[brokerKind]*side{}
	work, broker := made(b), b.broker
	if work.overTLS {
		broker = b.brokerWithTLS
	}
	for _, kind := range kinds {
		r, err := broker(ctx, kind)
		if err != nil {
			return report.Result{}, err
		}
		sides[kind] = b.clientSide(r, work)
	}
	return b.compare(ctx, comparison{
		subject: *sides[firnOS], base: sides[b.rival(firnOS)], steady: report.Messages, blocks: work.blocks,
	})
}

// clientSide gives each run of a client a new topic.
func (b *bench) clientSide(r *running, work client) *side {
	s := &side{broker: r}
	var topic string
	s.before = func(ctx context.Context) (err error) {
		topic, err = b.topic(ctx, r, max(work.partitions, 1), nil)
		if err == nil && work.partitions > 1 {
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
	s.after = func(ctx context.Context) error { return r.drop(ctx, topic) }
	return s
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

// messages is what a client has measured that tells only its rate.
func messages(perSecond float64, err error) (report.Values, error) {
	return report.Values{report.Messages: perSecond}, err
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
