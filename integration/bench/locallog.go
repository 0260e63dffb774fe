//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/state"
)

func localLogRows() []entry {
	const section = "Local log"
	return []entry{
		{
			Row: report.Row{
				Name: "segments-10000", Section: section, Class: "A", Seconds: 150,
				What: "16 KiB appends, then 16 KiB fetches from random offsets, in logs of equal size with 10,000 and with 10 " +
					"segments",
				Subject: "10,000 segments", Base: "10 segments",
				Metrics: []report.Metric{report.Rate, report.P50, report.P99},
				Goals: []report.Goal{
					{Metric: report.Rate, Value: 0.95}, {Metric: report.P99, AtMost: true, Value: 1.1},
				},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.segmentsRow(ctx) },
		},
		{
			Row: report.Row{
				Name: "append-raw", Section: section, Class: "A", Seconds: 50,
				What:    "1 MiB batches are appended to a log without a broker, and the same bytes are written to a file",
				Subject: "append to a log", Base: "sequential write", Metrics: []report.Metric{report.Rate},
				Goals: []report.Goal{{Metric: report.Rate, Value: 0.8}},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.appendRow(ctx) },
		},
	}
}

func (b *bench) segmentsRow(ctx context.Context) (report.Result, error) {
	b.stopAll()
	batch, err := b.events.Encode(smallShape(), time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	many := int(10_000 * b.options.effort.scale)
	const few, batchesOfSegment = 10, 4 // of the many
	var sides []side
	var topics []string
	for _, segments := range []int{many, few} {
		segmentBytes := many / segments * batchesOfSegment * len(batch.Data)
		topic, err := b.topic(ctx, r, 1, map[string]string{"internal.segment.bytes": strconv.Itoa(segmentBytes)})
		if err != nil {
			return report.Result{}, err
		}
		topics = append(topics, topic)
		batches := int64(many * batchesOfSegment)
		if err := r.fill(ctx, topic, 1, batch, batches); err != nil {
			return report.Result{}, err
		}
		// From here on both append to segments of the same size.
		changes := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "internal.segment.bytes"}}
		if _, err := r.admin.AlterTopicConfigs(ctx, changes, topic); err != nil {
			return report.Result{}, err
		}
		b.say("a log of %d segments is made", segments)
		sides = append(sides, b.segmentsSide(r, topic, batch, batches))
	}
	if err := r.sync(); err != nil {
		return report.Result{}, err
	}
	result, err := b.compare(ctx, comparison{subject: sides[0], base: &sides[1], steady: report.Rate})
	for _, topic := range topics {
		err = errors.Join(err, r.drop(ctx, topic))
	}
	return result, err
}

// segmentsSide appends, and reads from what was there at the begin.
func (b *bench) segmentsSide(r *running, topic string, batch replay.Batch, batches int64) side {
	random := rand.New(rand.NewPCG(1, uint64(batches)))
	synced := func(context.Context) error { return r.sync() } // or the other side pays for it
	return side{broker: r, after: synced, run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		produced, err := replay.Produce{
			Address: r.Address, Topic: topic, Partitions: 1, Acks: replay.AcksLeader, Batch: batch, Connections: 1, InFlight: 4,
			Requests: max(min(bytes, 512<<20)/int64(len(batch.Data)), 100),
		}.Run(ctx)
		if err != nil {
			return 0, nil, err
		}
		const fetches = 5000
		fetched, err := replay.Fetch{
			Address: r.Address, Topic: topic, Consumers: 1, Batch: batch, Batches: batches, MaxBytes: 16 << 10,
			Bytes: int64(fetches * len(batch.Data)), Random: random,
		}.Run(ctx)
		if err != nil {
			return 0, nil, err
		}
		done := produced.Bytes(batch)
		return done, report.Values{
			report.Rate: float64(done) / 1e6 / produced.Elapsed.Seconds(),
			report.P50:  milliseconds(fetched.Latency.Quantile(0.5)),
			report.P99:  milliseconds(fetched.Latency.Quantile(0.99)),
		}, nil
	}}
}

func (b *bench) appendRow(ctx context.Context) (report.Result, error) {
	shape := replay.Shape{RecordBytes: 1 << 10, RequestBytes: 1 << 20}
	batch, err := b.events.Encode(shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	side := func(write func(dir string, batch replay.Batch, count int64) (time.Duration, error)) side {
		return side{run: func(_ context.Context, bytes int64) (int64, report.Values, error) {
			dir, err := b.folder("append")
			if err != nil {
				return 0, nil, err
			}
			count := max(bytes/int64(len(batch.Data)), 1)
			took, err := write(dir, batch, count)
			if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
				return 0, nil, err
			}
			done := count * int64(len(batch.Data))
			return done, report.Values{report.Rate: float64(done) / 1e6 / took.Seconds()}, nil
		}}
	}
	raw := side(writeFile)
	return b.compare(ctx, comparison{subject: side(appendToLog), base: &raw, steady: report.Rate})
}

func writeFile(dir string, batch replay.Batch, count int64) (time.Duration, error) {
	file, err := os.Create(filepath.Join(dir, "raw"))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	began := time.Now()
	for range count {
		if _, err := file.Write(batch.Data); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}

func appendToLog(dir string, batch replay.Batch, count int64) (took time.Duration, err error) {
	db, err := state.Open(state.Options{
		FS: pebblevfs.Default, Dir: filepath.Join(dir, "state"), Logger: slog.New(slog.DiscardHandler),
		OnFatal: func(error) {}, // the append fails, too
	})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	manager, err := storage.NewManager(storage.ManagerOptions{
		FS: vfs.OS(), Dirs: []storage.Directory{{Path: filepath.Join(dir, "log")}}, Store: db.Space(state.SpaceStorage),
		SyncStore: db.Flush, Policy: storage.FlushOS,
	})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, manager.Close()) }()
	log, err := manager.Create(kafka.TopicPartition{Topic: "raw"}, kafka.TopicID{1},
		storage.Config{IndexIntervalBytes: 4096}, kafka.UUID{})
	if err != nil {
		return 0, fmt.Errorf("create a log: %w", err)
	}
	log.Lead(1)
	sent := record.Batch(batch.Data)
	sent.SetBaseOffset(0) // as a producer sends it; an append leaves where it is
	_, summary, err := record.NewValidator().Validate(sent, record.AnyOptions())
	if err != nil {
		return 0, err
	}
	began := time.Now()
	for range count {
		sent.SetBaseOffset(0)
		options := storage.AppendOptions{LeaderEpoch: 1, AppendedAt: began.UnixMilli()}
		if _, err := log.Append(sent, summary, options); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}
