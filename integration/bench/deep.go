//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// deepBytes is the size of the partition that is replayed.
const deepBytes = 2e9

// deepRows read and write one large partition in the model of Amazon S3.
func deepRows() []entry {
	const partitionIs = "one partition of 2 GB in 64 MiB objects that are not packed"
	return []entry{
		distantEntry(report.Row{
			Name: "s3-replay", Seconds: 70,
			Goals:   []report.Goal{{Metric: report.CPUPerGB, Absolute: true, AtMost: true, Value: 1.7}},
			What:    "One consumer reads " + partitionIs + ", in 1 MiB fetches. The base reads it through a proxy",
			Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.Busy, report.Resident, report.Downloaded},
		}, (*bench).deepReplayRow),
		distantEntry(report.Row{
			Name: "s3-from-bucket", Seconds: 70,
			Goals: []report.Goal{
				{Metric: report.Rate, Value: 0.45},
				{Metric: report.Downloaded, Absolute: true, AtMost: true, Value: 1.06 * deepBytes / 1e6},
			},
			What:    "`firn consume --from-bucket` prints " + partitionIs + " to /dev/null. The whole command is timed",
			Metrics: []report.Metric{report.Rate, report.Downloaded},
		}, (*bench).fromBucketRow),
	}
}

func distantEntry(r report.Row, run func(*bench, context.Context) (report.Result, error)) entry {
	r.Section, r.Class, r.Subject, r.Base = report.DistantSection, "–", "firn", "plain requests"
	return entry{Row: r, run: func(ctx context.Context, b *bench) (report.Result, error) {
		result, err := run(b, ctx)
		return result, errors.Join(err, b.stopTiered())
	}}
}

// deepTopic returns the large partition, and the batch of which it has copies.
func (b *bench) deepTopic(ctx context.Context) (*coldTopic, replay.Batch, error) {
	batch, err := b.events.Encode(largeShape(), time.Now().UnixMilli(), 1)
	if err != nil {
		return nil, batch, err
	}
	settings := map[string]string{"segment.bytes": strconv.Itoa(tierSegmentBytes), "firn.remote.pack": "false"}
	t, err := b.coldTopic(ctx, 1, settings, func(r *running, t *coldTopic) error {
		batches := int64(deepBytes*b.options.effort.scale) / int64(len(batch.Data))
		t.records = batches * batch.Records
		return r.fill(ctx, t.name, 1, batch, batches)
	})
	return t, batch, err
}

func (b *bench) deepReplayRow(ctx context.Context) (_ report.Result, err error) {
	t, batch, err := b.deepTopic(ctx)
	if err != nil {
		return report.Result{}, err
	}
	proxy, err := b.assist(ctx, launch.Place{CPU: b.options.brokerCPU}, assistance{Proxy: b.distant.says})
	if err != nil {
		return report.Result{}, err
	}
	defer func() { err = errors.Join(err, proxy.stop()) }()
	batches := t.records / batch.Records
	size := batches * int64(len(batch.Data))
	subject := b.coldSide(t, func(ctx context.Context, r *running) (report.Values, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		var ended bool
		fetched, err := replay.Fetch{
			Address: r.Address, Topic: t.name, Consumers: 1, Batch: batch, Batches: batches, MaxBytes: 1 << 20,
			Patient: true, AtEnd: func(int) error { ended = true; cancel(); return nil },
		}.Run(ctx)
		if err == nil && !ended {
			err = fmt.Errorf("the consumer has read %d bytes without reaching the end of the partition", fetched.Bytes)
		}
		return timing(size, fetched.Elapsed), err
	})
	return b.compare(ctx, comparison{subject: subject, base: b.plainSide(replay.Plain{
		Address: proxy.says, InFlight: plainInFlight, Ranges: t.ranges(t.objects), Discard: true,
	})})
}

// byteCounter counts what is written to it.
type byteCounter int64

// Write implements io.Writer.
func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

// fromBucketRow checks the command's output once without timing it, because a pipe would slow it down. The timed runs
// must download the whole partition.
func (b *bench) fromBucketRow(ctx context.Context) (report.Result, error) {
	t, batch, err := b.deepTopic(ctx)
	if err != nil {
		return report.Result{}, err
	}
	command := func(r *running) []string {
		return b.firnCommand("consume", t.name, "--from-bucket", "-b", r.Address, "--http", r.HTTP)
	}
	r, err := b.startOn(ctx, t.bucket, t.dir)
	if err != nil {
		return report.Result{}, err
	}
	var printed byteCounter
	_, err = runTimed(ctx, &printed, command(r)...)
	if err := errors.Join(err, b.stopTiered()); err != nil {
		return report.Result{}, err
	}
	if want := t.records * int64(largeShape().RecordBytes+1); int64(printed) != want {
		return report.Result{}, fmt.Errorf("firn consume has printed %d bytes instead of %d", printed, want)
	}
	size := t.records / batch.Records * int64(len(batch.Data))
	subject := b.coldSide(t, func(ctx context.Context, r *running) (report.Values, error) {
		took, err := runTimed(ctx, nil, command(r)...)
		return timing(size, took), err
	})
	consume := subject.run
	subject.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		done, values, err := consume(ctx, bytes)
		if downloaded := values[report.Downloaded] * 1e6; err == nil && downloaded < float64(size) {
			err = fmt.Errorf("firn consume has downloaded %.0f of %d bytes", downloaded, size)
		}
		return done, values, err
	}
	base := b.plainSide(replay.Plain{InFlight: plainInFlight, Ranges: t.ranges(t.objects)})
	return b.compare(ctx, comparison{subject: subject, base: base})
}
