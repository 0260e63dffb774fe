//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/internal/human"
)

const (
	// flightsBytes is the size of the batches of a topic of flights.
	flightsBytes = 1e9
	// flightsBatchBytes is the default batch.size of the Java producer.
	flightsBatchBytes = 16 << 10
)

// flightsRows replay many partitions of the demo's flights from the model of Amazon S3, with one ordinary consumer.
func flightsRows() []entry {
	const topicIs = "1 GB of the demo's flights in uncompressed batches of 16 KiB, with the Java consumer's fetch sizes"
	metrics := []report.Metric{report.Rate, report.PerStoredByte, report.CPUPerGB, report.Busy, report.Resident}
	once := report.Goal{Metric: report.PerStoredByte, Absolute: true, AtMost: true, Value: 1.15}
	codecs := func(partitions int) entry {
		e := distantEntry(report.Row{
			Name: fmt.Sprint("s3-replay-columns-", partitions), Seconds: 120, ByName: true,
			Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.Downloaded, report.Resident},
			What:    "One consumer reads " + topicIs + ", from " + human.Count(partitions, "partition"),
		}, func(b *bench, ctx context.Context) (report.Result, error) {
			return b.codecsRow(ctx, partitions)
		})
		e.Subject, e.Base = "columns", "zstd"
		return e
	}
	return []entry{
		distantEntry(report.Row{
			Name: "s3-replay-paced", Seconds: 120, Metrics: metrics,
			Goals: []report.Goal{{Metric: report.Rate, Absolute: true, Value: 180}, once},
			What: "One consumer that processes 200 MB/s reads " + topicIs + ", from 64 partitions that are not packed. " +
				"The base reads every object at full speed",
		}, func(b *bench, ctx context.Context) (report.Result, error) {
			return b.flightsRow(ctx, 64, map[string]string{"firn.remote.pack": "false"}, 200e6)
		}),
		distantEntry(report.Row{
			Name: "s3-replay-flights", Seconds: 90, Metrics: metrics, Goals: []report.Goal{once},
			What: "One consumer reads " + topicIs + ", from 8 partitions with default packing. Its MB/s count unpacked " +
				"bytes. The base reads every object, and counts stored bytes",
		}, func(b *bench, ctx context.Context) (report.Result, error) {
			return b.flightsRow(ctx, 8, map[string]string{}, 0)
		}),
		codecs(1), codecs(64),
	}
}

func (b *bench) codecsRow(ctx context.Context, partitions int) (report.Result, error) {
	columns, _, err := b.flightsScan(ctx, partitions, map[string]string{"firn.remote.pack": "columns"}, 0)
	if err != nil {
		return report.Result{}, err
	}
	zstd, _, err := b.flightsScan(ctx, partitions, map[string]string{"firn.remote.pack": "zstd"}, 0)
	if err != nil {
		return report.Result{}, err
	}
	return b.compare(ctx, comparison{subject: columns, base: &zstd})
}

func (b *bench) flightsRow(
	ctx context.Context, partitions int, settings map[string]string, bytesPerSecond float64,
) (report.Result, error) {
	subject, t, err := b.flightsScan(ctx, partitions, settings, bytesPerSecond)
	if err != nil {
		return report.Result{}, err
	}
	base := b.plainSide(replay.Plain{InFlight: plainInFlight, Ranges: t.ranges(t.objects)})
	return b.compare(ctx, comparison{subject: subject, base: base})
}

// flightsScan fills a topic with flights, and returns the side that reads it from the bucket.
func (b *bench) flightsScan(
	ctx context.Context, partitions int, settings map[string]string, bytesPerSecond float64,
) (side, *coldTopic, error) {
	t, err := b.coldTopic(ctx, partitions, settings, func(r *running, t *coldTopic) error {
		return b.fillFlights(ctx, r, t)
	})
	if err != nil {
		return side{}, nil, err
	}
	var read replay.Fetched
	subject := b.coldSide(t, func(ctx context.Context, r *running) (_ report.Values, err error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		read, err = replay.Scan{
			Address: r.Address, Topic: t.name, Partitions: partitions, EndOffset: t.records, BytesPerSecond: bytesPerSecond,
		}.Run(ctx)
		return timing(read.Bytes, read.Elapsed), err
	})
	consume := subject.run
	subject.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		stored, values, err := consume(ctx, bytes)
		if err == nil {
			values[report.PerStoredByte] = values[report.Downloaded] * 1e6 / float64(stored)
		}
		return read.Bytes, values, err
	}
	return subject, t, nil
}

// fillFlights writes one flight per record, in their order. They repeat after 5 MB, which is too far apart for packing
// to gain from it.
func (b *bench) fillFlights(ctx context.Context, r *running, t *coldTopic) error {
	flights := b.events.Events
	for left := int(flightsBytes*b.options.effort.scale) / t.partitions; left > 0; {
		builder, first, now := record.NewBuilder(record.PlainProducer()), t.records, time.Now().UnixMilli()
		for ; builder.Size() < flightsBatchBytes; t.records++ {
			builder.Append(now, nil, flights[t.records%int64(len(flights))])
		}
		batch := replay.Batch{Data: builder.Build(), Records: t.records - first}
		if err := r.fill(ctx, t.name, t.partitions, batch, 1); err != nil {
			return fmt.Errorf("write the flights: %w", err)
		}
		left -= len(batch.Data)
	}
	return nil
}
