//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"time"

	"github.com/firnlog/firn/integration/bench/report"
)

// rdkafkaRows run only when named, since their client is built from Debian's packages.
func rdkafkaRows() []entry {
	row := func(name, what string, work client) entry {
		return entry{
			Row: report.Row{
				Name: name, Section: "Real clients", Class: "A", What: "librdkafka's rdkafka_performance " + what,
				Subject: "firn", Base: "Kafka", ByName: true, Seconds: 150,
				Metrics: []report.Metric{report.Messages, report.Rate, report.CPUPerGB, report.Busy},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) {
				return b.clientRow(ctx, func(*bench) client { return work })
			},
		}
	}
	return []entry{
		row("rdkafka-producer-perf", "produces 1 KiB records to one partition with acks=1, batch.size=131072 and linger.ms=5",
			rdkafkaProducer(client{})),
		row("rdkafka-producer-p500", "produces as in `rdkafka-producer-perf`, each record to a random one of 500 partitions",
			rdkafkaProducer(client{partitions: 500}, "-X", "sticky.partitioning.linger.ms=0")),
	}
}

const rdkafkaRecordBytes = 1 << 10

// rdkafkaProducer has a client's work done by rdkafka_performance, on the client's processor.
func rdkafkaProducer(work client, args ...string) client {
	args = append([]string{
		"-P", "-s", strconv.Itoa(rdkafkaRecordBytes), "-a", "1", "-X", "batch.size=131072", "-X", "linger.ms=5",
	}, args...)
	work.recordBytes, work.least = rdkafkaRecordBytes, 300_000
	work.run = func(ctx context.Context, b *bench, r *running, topic string, count int64) (report.Values, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // it tries again for ever
		defer cancel()
		where := []string{"-b", r.Address, "-t", topic, "-c", strconv.FormatInt(count, 10)}
		if work.partitions <= 1 {
			where = append(where, "-p", "0")
		}
		if work.overTLS {
			where = append(where, "-X", "security.protocol=ssl", "-X", "ssl.ca.location="+r.caFile)
		}
		output, err := exec.CommandContext(ctx, b.options.rdkafka, append(where, args...)...).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("rdkafka_performance, which `make rdkafka` builds: %w\n%s", err, output)
		}
		return messages(rdkafkaRate(string(output), count))
	}
	return work
}

// rdkafkaRate is the messages a second in the last line of figures, which must tell of all of them.
func rdkafkaRate(output string, count int64) (float64, error) {
	done, err := lastNumber(output, `(\d+) delivered \(`)
	if err != nil {
		return 0, err
	}
	if int64(done) < count {
		return 0, fmt.Errorf("rdkafka_performance has done %.0f of %d messages:\n%s", done, count, output)
	}
	return lastNumber(output, `(\d+) msgs/s`)
}
