//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

// smallShape is what a client sends that does not wait for long.
func smallShape() replay.Shape { return replay.Shape{RecordBytes: 1 << 10, RequestBytes: 16 << 10} }

func latencyMetrics() []report.Metric {
	return []report.Metric{report.P50, report.P99, report.P999, report.Max, report.Rate, report.Busy}
}

// openLoad is produced at a fixed rate.
type openLoad struct {
	produceLoad
	megabytesPerSecond int
	// consumed says that the time counts until a consumer has it, instead of until it is acknowledged.
	consumed bool
}

func endToEndRows() []entry {
	row := func(name, until string, load openLoad, goals ...report.Goal) entry {
		return entry{
			Row: report.Row{
				Name: fmt.Sprintf("%s-%dMBs", name, load.megabytesPerSecond), Section: "Latency at a fixed rate",
				What: load.what() + fmt.Sprintf(", at a fixed %d MB/s. Latency runs from a request's scheduled time until %s",
					load.megabytesPerSecond, until),
				Class: load.class, Subject: "firn", Base: "Kafka", Metrics: latencyMetrics(), Goals: goals, Seconds: 220,
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.openRow(ctx, load) },
		}
	}
	return []entry{
		row("endtoend", "a consumer receives it",
			openLoad{produceLoad{smallShape(), 4, replay.AcksLeader, "A", 4, 5}, 10, true}),
		row("groupcommit", "its acknowledgement",
			openLoad{produceLoad{smallShape(), 16, replay.AcksAll, "B", 16, 5}, 10, false},
			report.Goal{Metric: report.P99, Absolute: true, AtMost: true, Value: 10}),
	}
}

func (b *bench) openRow(ctx context.Context, load openLoad) (report.Result, error) {
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	kind := firnOS
	if load.class == "B" {
		kind = firnAuto
	}
	base, err := b.openSide(ctx, b.rival(kind), load, batch)
	if err != nil {
		return report.Result{}, err
	}
	subject, err := b.openSide(ctx, kind, load, batch)
	if err != nil {
		return report.Result{}, err
	}
	c := comparison{subject: *subject, base: base}
	if load.class == "A" && b.options.effort.withDefault {
		if c.beside, err = b.openSide(ctx, firnAuto, load, batch); err != nil {
			return report.Result{}, err
		}
	}
	return b.compare(ctx, c)
}

// openSide first warms the broker with as much of the same traffic as it takes: at a fixed rate it would take an hour.
func (b *bench) openSide(ctx context.Context, kind brokerKind, load openLoad, batch replay.Batch) (*side, error) {
	r, err := b.broker(ctx, kind)
	if err != nil {
		return nil, err
	}
	produce := load.to(r, batch)
	s := &side{
		broker: r, open: true,
		before: func(ctx context.Context) (err error) {
			produce.Topic, err = b.topic(ctx, r, load.partitions, topicSettings(kind, load.class))
			return err
		},
		run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
			if !load.consumed {
				return send(ctx, produce, bytes)
			}
			produce.Requests = requestsOf(produce, bytes)
			produced, arrived, err := produce.EndToEnd(ctx, 1<<20)
			if err != nil {
				return 0, nil, err
			}
			produced.Latency = arrived
			return produced.Bytes(batch), valuesOf(produced, batch), nil
		},
		after: func(ctx context.Context) error { return r.drop(ctx, produce.Topic) },
	}
	produce.PerSecond = 1e6 // more than any broker takes
	_, err = b.warmUp(ctx, s, report.Rate)
	produce.PerSecond, s.bytes = load.perSecond(batch), load.bytes(b.options.effort)
	return s, err
}

func (l openLoad) perSecond(batch replay.Batch) float64 {
	return float64(l.megabytesPerSecond) * 1e6 / float64(len(batch.Data))
}

// bytes are those of a run.
func (l openLoad) bytes(effort effort) int64 {
	return int64(float64(l.megabytesPerSecond) * 1e6 * effort.openSeconds)
}
