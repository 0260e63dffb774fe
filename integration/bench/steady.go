//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/report"
)

const (
	steadySegmentBytes, steadyRetentionBytes = 256_000_000, 1_500_000_000
	// retainOften has retention look about once for each segment that the fastest producer fills.
	retainOften = "log.retention.check.interval.ms=200"
	// steadyDeleteDelay is between a segment's end and that of its files.
	steadyDeleteDelay = 100 * time.Millisecond
	// steadyRunUp is produced before each run, so that segments are being synced and deleted when it begins.
	steadyRunUp = 500 * time.Millisecond
)

func steadyRows() []entry {
	row := func(name string, load produceLoad, goals ...report.Goal) entry {
		return entry{
			Row: report.Row{
				Name: "steady-" + name, Section: "Produce with retention running", Class: load.class,
				What:    load.what() + ". The log has 256 MB segments and retains 1.5 GB",
				Subject: "firn", Base: "Kafka", Goals: goals, Seconds: 120,
				Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.P50, report.P99, report.Max, report.Busy},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.steadyRow(ctx, load) },
		}
	}
	return []entry{
		row("16KiB", plainLoad(16<<10, record.None)), row("1MiB", plainLoad(1<<20, record.None)),
		row("1MiB-lz4", plainLoad(1<<20, record.LZ4), report.Goal{Metric: report.Rate, Value: 1.5}),
	}
}

func (b *bench) steadyRow(ctx context.Context, load produceLoad) (result report.Result, err error) {
	base, sides := b.rival(firnOS), map[brokerKind]*side{}
	for _, kind := range []brokerKind{base, firnOS} {
		var r *running
		if kind == apacheKafka {
			r, err = b.broker(ctx, kind)
		} else {
			r, err = b.brokerWith(ctx, kind+"-steady", kind, retainOften)
			defer b.remove(kind + "-steady")
		}
		if err != nil {
			return result, err
		}
		topic := b.topicName()
		err = r.createTopic(ctx, topic, 1, map[string]string{
			"segment.bytes": strconv.Itoa(steadySegmentBytes), "retention.bytes": strconv.Itoa(steadyRetentionBytes),
			"file.delete.delay.ms": fmt.Sprint(steadyDeleteDelay.Milliseconds()),
		})
		if err != nil {
			return result, err
		}
		defer func() { err = errors.Join(err, r.drop(ctx, topic)) }()
		if sides[kind], err = b.steadySide(ctx, r, topic, load); err != nil {
			return result, err
		}
	}
	return b.compare(ctx, comparison{base: sides[base], subject: *sides[firnOS], steady: report.Rate})
}

// steadySide fills a topic until retention deletes. All runs produce to it.
func (b *bench) steadySide(ctx context.Context, r *running, topic string, load produceLoad) (*side, error) {
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return nil, err
	}
	large := load.shape
	large.RequestBytes = 1 << 20
	filling, err := b.events.Encode(large, time.Now().UnixMilli(), 1)
	if err != nil {
		return nil, err
	}
	const full = steadyRetentionBytes + steadySegmentBytes
	if err := r.fill(ctx, topic, 1, filling, full/int64(len(filling.Data))+1); err != nil {
		return nil, err
	}
	produce := load.to(r, batch)
	produce.Topic = topic
	s := &side{broker: r, bounded: true}
	s.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) { return send(ctx, produce, bytes) }
	s.before = func(ctx context.Context) error {
		_, _, err := s.run(ctx, int64(float64(s.bytes)*steadyRunUp.Seconds()/b.options.effort.runSeconds))
		return err
	}
	s.after = func(ctx context.Context) error {
		return errors.Join(r.awaitRetention(ctx, topic, full), pause(ctx, 2*steadyDeleteDelay), r.sync())
	}
	return s, s.after(ctx)
}

// awaitRetention waits until no partition of a topic has more than so many bytes.
func (r *running) awaitRetention(ctx context.Context, topic string, bytes int64) error {
	return every(ctx, 50*time.Millisecond, time.Minute, func(ctx context.Context) error {
		dirs, err := r.admin.DescribeAllLogDirs(ctx, nil)
		dirs.Each(func(dir kadm.DescribedLogDir) {
			for _, partition := range dir.Topics[topic] {
				if partition.Size > bytes {
					err = fmt.Errorf("retention on %s leaves %d bytes of %s", r.Name, partition.Size, topic)
				}
			}
		})
		return err
	})
}
