//go:build linux

package main

import (
	"context"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

// produceRow compares firn with Kafka, and with its own default.
func (b *bench) produceRow(ctx context.Context, load produceLoad) (report.Result, error) {
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	c := comparison{steady: report.Rate}
	kind := firnOS
	if load.class == "B" {
		kind = firnAuto
	}
	c.base, err = b.produceSide(ctx, b.rival(kind), load, batch)
	if err != nil {
		return report.Result{}, err
	}
	if kind == firnOS && b.options.effort.withDefault {
		if c.beside, err = b.produceSide(ctx, firnAuto, load, batch); err != nil {
			return report.Result{}, err
		}
	}
	subject, err := b.produceSide(ctx, kind, load, batch)
	if err != nil {
		return report.Result{}, err
	}
	c.subject = *subject
	return b.compare(ctx, c)
}

// topicSettings are those of a durability class. Firn's class is its broker's.
func topicSettings(kind brokerKind, class string) map[string]string {
	if kind == apacheKafka && class == "B" {
		return map[string]string{"flush.messages": "1"}
	}
	return nil
}

// produceSide produces to a topic of its own in each run.
func (b *bench) produceSide(ctx context.Context, kind brokerKind, load produceLoad, batch replay.Batch) (*side, error) {
	r, err := b.broker(ctx, kind)
	if err != nil {
		return nil, err
	}
	return b.produceOn(r, load, batch), nil
}

// mostUnprimed is the number of partitions above which creating their files would take much of a run.
const mostUnprimed = 100

func (b *bench) produceOn(r *running, load produceLoad, batch replay.Batch) *side {
	produce := load.to(r, batch)
	return &side{
		broker: r,
		before: func(ctx context.Context) (err error) {
			produce.Topic, err = b.topic(ctx, r, load.partitions, topicSettings(r.kind, load.class))
			if err == nil && load.partitions > mostUnprimed {
				err = r.prime(ctx, produce.Topic, load.partitions)
			}
			return err
		},
		run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
			return send(ctx, produce, bytes)
		},
		after: func(ctx context.Context) error { return r.drop(ctx, produce.Topic) },
	}
}

// to is the load as it is sent to a broker, without a topic yet.
func (l produceLoad) to(r *running, batch replay.Batch) replay.Produce {
	return replay.Produce{
		Address: r.Address, Leaders: r.addresses(), Partitions: l.partitions, Acks: l.acks, Batch: batch,
		Connections: l.connections, InFlight: l.inFlight, TLS: r.tls,
	}
}

// send produces about so many bytes.
func send(ctx context.Context, produce replay.Produce, bytes int64) (int64, report.Values, error) {
	produce.Requests = requestsOf(produce, bytes)
	produced, err := produce.Run(ctx)
	if err != nil {
		return 0, nil, err
	}
	return produced.Bytes(produce.Batch), valuesOf(produced, produce.Batch), nil
}

func requestsOf(produce replay.Produce, bytes int64) int64 {
	return max(bytes/int64(len(produce.Batch.Data)), int64(produce.Connections*produce.InFlight))
}

func valuesOf(produced replay.Produced, batch replay.Batch) report.Values {
	times := produced.Latency
	return report.Values{
		report.P50: milliseconds(times.Quantile(0.5)), report.P99: milliseconds(times.Quantile(0.99)),
		report.P999: milliseconds(times.Quantile(0.999)), report.Max: milliseconds(times.Max()),
		report.Rate: float64(produced.Bytes(batch)) / 1e6 / produced.Elapsed.Seconds(),
	}
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// fill produces so many batches to each partition of a topic, as fast as the broker takes them.
func (r *running) fill(ctx context.Context, topic string, partitions int, batch replay.Batch, batches int64) error {
	_, err := replay.Produce{
		Address: r.Address, Topic: topic, Partitions: partitions, Acks: replay.AcksLeader, Batch: batch,
		Connections: 1, InFlight: 4, Requests: batches * int64(partitions), TLS: r.tls,
	}.Run(ctx)
	return err
}
