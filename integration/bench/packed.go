//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

// packedRows compare topics with and without firn.remote.pack. Their rates count plain bytes.
func packedRows() []entry {
	type sideOf func(b *bench, ctx context.Context, t *tier, pack bool) (side, error)
	row := func(r report.Row, store storeIs, of sideOf) entry {
		r.Section, r.Class, r.Subject, r.Base = "Tiered storage", "A", "packed", "plain"
		r.ByName = true
		return entry{Row: r, run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.onTier(ctx, store, func(t *tier) (report.Result, error) {
				plain, err := of(b, ctx, t, false)
				if err != nil {
					return report.Result{}, err
				}
				packed, err := of(b, ctx, t, true)
				if err != nil {
					return report.Result{}, err
				}
				return b.compare(ctx, comparison{subject: packed, base: &plain})
			})
		}}
	}
	rates := []report.Metric{report.Rate, report.CPUPerGB}
	return []entry{
		row(report.Row{
			Name: "packed-flights", Seconds: 40,
			What: "The size of the demo's flights, in uncompressed batches of 16 KiB. Retention is unlimited, so they are " +
				"packed in columns",
			Metrics: []report.Metric{report.Stored}, Goals: []report.Goal{{Metric: report.Stored, AtMost: true, Value: 0.2}},
		}, storeIs{}, (*bench).flightsSide),
		row(report.Row{
			Name: "packed-slow-replay", Seconds: 400,
			What: "One consumer reads uncompressed batches from an S3 server with 30 ms of added latency and 50 MB/s of " +
				"bandwidth",
			Metrics: rates, Goals: []report.Goal{{Metric: report.Rate, Value: 3}},
		}, storeIs{slow: true, bytesPerSecond: 50e6}, (*bench).replaySide),
		row(report.Row{
			Name: "packed-upload-zstd", Seconds: 150, Metrics: rates,
			What: "Four partitions upload 64 MiB segments of zstd batches to an S3 server",
		}, storeIs{}, (*bench).uploadSide),
	}
}

// packedTopic creates a topic with a value of firn.remote.pack.
func (b *bench) packedTopic(ctx context.Context, t *tier, partitions int, pack bool, settings map[string]string) (
	string, error,
) {
	settings["firn.remote.pack"] = strconv.FormatBool(pack)
	settings["firn.undo.ms"] = "0" // or deleting the topic would first upload its backlog
	return b.topic(ctx, t.running, partitions, settings)
}

// fillVaried writes about so many bytes of different batches: copies of one would compress like nothing real. It
// returns one of them. Without a codec they all have the same size.
func (b *bench) fillVaried(ctx context.Context, t *tier, topic string, partitions int, codec record.Codec, bytes int64,
) (replay.Batch, error) {
	const distinct = 16 // two chunks
	shape, batches := largeShape(), make([]replay.Batch, distinct)
	shape.Codec = codec
	for i := range batches {
		var err error
		if batches[i], err = b.events.Encode(shape, time.Now().UnixMilli(), uint64(i+1)); err != nil {
			return replay.Batch{}, err
		}
	}
	count := bytes / int64(partitions*len(batches[0].Data))
	for i := range count {
		if err := t.fill(ctx, topic, partitions, batches[i%distinct], 1); err != nil {
			return replay.Batch{}, err
		}
	}
	return batches[0], t.sync()
}

// plainBytes returns the size of a partition's remote batches. Older releases report only the stored size.
func plainBytes(p view.TierPartition) int64 {
	if p.PlainBytes > 0 {
		return p.PlainBytes
	}
	return p.Bytes
}

// uploadSide uploads segments that were sealed before the topic was tiered. Each run uploads the same
// segments again: producing compressed batches takes far longer than uploading them.
func (b *bench) uploadSide(ctx context.Context, t *tier, pack bool) (side, error) {
	topic, err := b.packedTopic(ctx, t, tierPartitions, pack, map[string]string{
		"segment.bytes": fmt.Sprint(tierSegmentBytes), "remote.storage.enable": "false", // until it is timed
	})
	if err == nil {
		_, err = b.fillVaried(ctx, t, topic, tierPartitions, record.Zstd, b.options.effort.historyBytes/2)
	}
	return side{
		broker: t.running,
		run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
			began := time.Now()
			if err := t.alter(ctx, topic, kadm.SetConfig, map[string]string{"remote.storage.enable": "true"}); err != nil {
				return 0, nil, err
			}
			copied, err := t.await(ctx, topic, tierPartitions, func(p view.TierPartition) bool {
				return p.Segments > 0 && p.UploadLagBytes == 0
			})
			took, done := time.Since(began), int64(0)
			for _, p := range copied {
				done += plainBytes(p)
			}
			return done, report.Values{report.Rate: float64(done) / 1e6 / took.Seconds()}, err
		},
		after: func(ctx context.Context) error { return errors.Join(t.disable(ctx, topic), t.sync()) },
	}, err
}

// disable turns tiered storage off for a topic, and waits until it has no remote segments.
func (t *tier) disable(ctx context.Context, topic string) error {
	off := map[string]string{
		"remote.storage.enable": "false", "remote.log.delete.on.disable": "true", "firn.undo.ms": "0",
	}
	if err := t.alter(ctx, topic, kadm.SetConfig, off); err != nil {
		return err
	}
	return eventually(ctx, time.Minute, func(ctx context.Context) error {
		var status view.TierStatus
		err := t.get(ctx, view.PathTier, &status)
		for _, p := range status.Partitions {
			if p.Topic == topic && p.Segments > 0 {
				err = fmt.Errorf("%s still has remote segments", topic)
			}
		}
		return err
	})
}

// replaySide reads a quarter of a remote topic in each run, alternately from its start and its middle, so that the
// broker's memory has little of it.
func (b *bench) replaySide(ctx context.Context, t *tier, pack bool) (side, error) {
	topic, err := b.packedTopic(ctx, t, 1, pack, map[string]string{
		"remote.storage.enable": "true", "local.retention.ms": "1", "segment.bytes": fmt.Sprint(tierSegmentBytes),
	})
	if err != nil {
		return side{}, err
	}
	const leastBytes = 750e6 // a quarter of it displaces all that the memory for remote reads holds
	batch, err := b.fillVaried(ctx, t, topic, 1, record.None, max(b.options.effort.historyBytes/2, leastBytes))
	if err != nil {
		return side{}, err
	}
	remote, err := t.await(ctx, topic, 1, func(p view.TierPartition) bool {
		return p.Segments > 0 && p.LocalStart == p.End && p.UploadLagBytes == 0
	})
	if err != nil {
		return side{}, err
	}
	fetch := replay.Fetch{
		Address: t.Address, Topic: topic, Consumers: 1, Batch: batch, Batches: remote[0].End / batch.Records,
		MaxBytes: 1 << 20, Patient: true,
	}
	return side{
		broker: t.running, bytes: plainBytes(remote[0]) / 4,
		run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
			return fetchSide(t.running, fetch).run(ctx, bytes)
		},
		after: func(ctx context.Context) error {
			fetch.First = fetch.Batches/2 - fetch.First
			return pause(ctx, time.Second) // until read-ahead has ended
		},
	}, t.sync()
}

// flightsSide uploads each event once, as one segment.
func (b *bench) flightsSide(_ context.Context, t *tier, pack bool) (side, error) {
	return side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		topic, err := b.packedTopic(ctx, t, 1, pack, map[string]string{
			"remote.storage.enable": "true", "segment.ms": "3600000", "retention.ms": "-1",
		})
		if err != nil {
			return 0, nil, err
		}
		producer, err := kgo.NewClient(kgo.SeedBrokers(t.Address), kgo.DefaultProduceTopic(topic),
			kgo.ProducerBatchMaxBytes(16<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return 0, nil, err
		}
		defer producer.Close()
		records, earlier := make([]*kgo.Record, len(b.events.Events)), time.Now().Add(-2*time.Hour)
		for i, event := range b.events.Events {
			records[i] = &kgo.Record{Value: event, Timestamp: earlier}
		}
		sealing := &kgo.Record{Timestamp: time.Now()}
		err = errors.Join(producer.ProduceSync(ctx, records...).FirstErr(), producer.ProduceSync(ctx, sealing).FirstErr())
		if err != nil {
			return 0, nil, err
		}
		remote, err := t.await(ctx, topic, 1, func(p view.TierPartition) bool { return p.End == sealing.Offset })
		if err != nil {
			return 0, nil, err
		}
		return plainBytes(remote[0]), report.Values{report.Stored: float64(remote[0].Bytes) / 1e6}, nil
	}}, nil
}
