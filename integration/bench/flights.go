//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

const (
	// flightsBytes is the size of the batches of a topic of flights.
	flightsBytes = 1e9
	// flightsBatchBytes is the default batch.size of the Java producer.
	flightsBatchBytes = 16 << 10
)

// flightsRows replay the demo's flights from the model of Amazon S3, with one ordinary consumer.
func flightsRows() []entry {
	e := distantEntry(report.Row{
		Name: "s3-replay-columns-1", Seconds: 120, ByName: true,
		Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.Downloaded, report.Resident},
		What: "One consumer reads 1 GB of the demo's flights in uncompressed batches of 16 KiB, with the Java " +
			"consumer's fetch sizes, from one partition",
	}, (*bench).codecsRow)
	e.Subject, e.Base = "columns", "zstd"
	return []entry{e}
}

func (b *bench) codecsRow(ctx context.Context) (report.Result, error) {
	columns, err := b.flightsScan(ctx, "columns")
	if err != nil {
		return report.Result{}, err
	}
	zstd, err := b.flightsScan(ctx, "zstd")
	if err != nil {
		return report.Result{}, err
	}
	return b.compare(ctx, comparison{subject: columns, base: &zstd})
}

// flightsScan fills a topic with flights, and returns the side that reads it from the bucket.
func (b *bench) flightsScan(ctx context.Context, packing string) (side, error) {
	settings := map[string]string{"firn.remote.pack": packing}
	t, err := b.coldTopic(ctx, 1, settings, func(r *running, t *coldTopic) error {
		return b.fillFlights(ctx, r, t)
	})
	if err != nil {
		return side{}, err
	}
	var read replay.Fetched
	subject := b.coldSide(t, func(ctx context.Context, r *running) (_ report.Values, err error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		read, err = replay.Scan{Address: r.Address, Topic: t.name, Partitions: t.partitions, EndOffset: t.records}.Run(ctx)
		return timing(read.Bytes, read.Elapsed), err
	})
	consume := subject.run
	subject.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		_, values, err := consume(ctx, bytes)
		return read.Bytes, values, err
	}
	return subject, nil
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
