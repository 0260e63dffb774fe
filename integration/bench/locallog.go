//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

func localLogRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "segments-10000", Section: "Local log", Class: "A", Seconds: 150,
			What: "16 KiB appends, then 16 KiB fetches from random offsets, in logs of equal size with 10,000 and with 10 " +
				"segments",
			Subject: "10,000 segments", Base: "10 segments",
			Metrics: []report.Metric{report.Rate, report.P50, report.P99},
			Goals:   []report.Goal{{Metric: report.P99, AtMost: true, Value: 1.1}},
		},
		run: func(ctx context.Context, b *bench) (report.Result, error) { return b.segmentsRow(ctx) },
	}}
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
