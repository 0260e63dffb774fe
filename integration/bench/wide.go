//go:build linux

package main

import (
	"bytes"
	"context"
	_ "embed" // for the consumer
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/distant"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

//go:embed testdata/consumer.py
var pythonConsumer string

// Each partition of a wide topic has so many segments, each with one batch.
const (
	wideSegments     = 5
	wideBatchRecords = 15
	wideRecordBytes  = 1000
	// wideSpan is between the timestamps of two segments, and more than their segment.ms.
	wideSpan = 10 * time.Second
)

// wideRows use a topic of many partitions with small objects in the model of Amazon S3.
func wideRows() (entries []entry) {
	atMost := func(metric report.Metric, value float64) report.Goal {
		return report.Goal{Metric: metric, Absolute: true, AtMost: true, Value: value}
	}
	for _, size := range []struct {
		partitions, seconds int
		restore             float64 // the goal, in seconds
	}{{500, 70, 3}, {10_000, 600, 30}} {
		large := size.partitions > 500
		add := func(name, what string, readsAll bool, of func(*bench, *coldTopic) side, goals ...report.Goal) {
			baseIs := "The base reads one object of each partition"
			if readsAll {
				baseIs = "The base reads every object"
			}
			entries = append(entries, distantEntry(report.Row{
				Name: fmt.Sprintf("s3-%s-p%d", name, size.partitions), Seconds: size.seconds, ByName: large,
				What:    fmt.Sprintf("%s %d partitions of five 15 KB segments. %s", what, size.partitions, baseIs),
				Metrics: []report.Metric{report.Elapsed, report.PerObject}, Goals: goals,
			}, func(b *bench, ctx context.Context) (report.Result, error) {
				t, err := b.wideTopic(ctx, max(2, int(float64(size.partitions)*b.options.effort.scale)))
				if err != nil {
					return report.Result{}, err
				}
				objects := slices.DeleteFunc(slices.Clone(t.objects), func(o view.TierEntry) bool {
					return !readsAll && o.BaseOffset > 0
				})
				base := b.plainSide(replay.Plain{InFlight: plainInFlight, Ranges: t.ranges(objects)})
				return b.compare(ctx, comparison{subject: of(b, t), base: base, once: large})
			}))
		}
		if !large {
			add("consume", "One librdkafka consumer with its defaults reads", true, (*bench).wideConsumeSide,
				report.Goal{Metric: report.Elapsed, AtMost: true, Value: 1.5}, atMost(report.PerObject, 1.05))
			add("seek", "One ListOffsets request finds a timestamp inside a batch in each of", false, (*bench).seekSide,
				atMost(report.Elapsed, 2))
		}
		add("restore", "`firn restore` restores", false, (*bench).restoreSide, atMost(report.Elapsed, size.restore))
	}
	return entries
}

// wideTopic returns a topic in which the records of a batch are one millisecond apart.
func (b *bench) wideTopic(ctx context.Context, partitions int) (*coldTopic, error) {
	settings := map[string]string{"segment.ms": "5000"}
	t, err := b.coldTopic(ctx, partitions, settings, func(r *running, t *coldTopic) error {
		t.records = wideSegments * wideBatchRecords
		random, first := rand.New(rand.NewPCG(1, 1)), time.Now().Add(-wideSegments*wideSpan).UnixMilli()
		for segment := range int64(wideSegments) {
			builder := record.NewBuilder(record.PlainProducer())
			for i, value := range b.events.Values(random, wideBatchRecords, wideRecordBytes) {
				builder.Append(first+segment*wideSpan.Milliseconds()+int64(i), nil, value)
			}
			batch := replay.Batch{Data: builder.Build(), Records: wideBatchRecords}
			if err := r.fill(ctx, t.name, partitions, batch, 1); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && len(t.objects) != partitions*wideSegments {
		err = fmt.Errorf("the topic has %d objects instead of %d", len(t.objects), partitions*wideSegments)
	}
	return t, err
}

func (b *bench) wideConsumeSide(t *coldTopic) side {
	return b.coldSide(t, func(ctx context.Context, r *running) (report.Values, error) {
		var output strings.Builder
		_, err := runTimed(ctx, &output, b.options.python, "-c", pythonConsumer, r.Address, t.name,
			strconv.Itoa(t.partitions), fmt.Sprint(t.records))
		if err != nil {
			return nil, fmt.Errorf("the consumer, whose Python `make python` installs: %w", err)
		}
		seconds, err := strconv.ParseFloat(strings.TrimSpace(output.String()), 64)
		return report.Values{report.Elapsed: seconds}, err
	})
}

// seekSide looks for a record in the middle of the middle segment, which only its object can tell.
func (b *bench) seekSide(t *coldTopic) side {
	const beforeLast = wideBatchRecords / 2
	middle := t.objects[wideSegments/2]
	timestamp, offset := middle.MaxTimestamp-beforeLast, middle.EndOffset-1-beforeLast
	return b.coldSide(t, func(ctx context.Context, r *running) (report.Values, error) {
		client, err := kgo.NewClient(kgo.SeedBrokers(r.Address), kgo.RequestRetries(0),
			kgo.RequestTimeoutOverhead(time.Minute))
		if err != nil {
			return nil, err
		}
		defer client.Close()
		admin := kadm.NewClient(client)
		admin.SetTimeoutMillis(60_000) // the broker's own timeout is to apply
		began := time.Now()
		found, err := admin.ListOffsetsAfterMilli(ctx, timestamp, t.name)
		if err != nil {
			return nil, err
		}
		return report.Values{report.Elapsed: time.Since(began).Seconds()}, t.allAt(found, offset)
	})
}

// restoreSide restores from a new copy of the bucket each time, because a restore takes the cluster over.
func (b *bench) restoreSide(t *coldTopic) side {
	const bucket = "restored"
	dir := filepath.Join(b.dir, bucket)
	line := b.firnCommand("restore", "--store", b.distant.url(bucket), "--data-dir", dir, "--format", "json")
	return side{
		before: func(ctx context.Context) error {
			_, err := b.distant.control(ctx, distant.Control{Instant: true, Replace: bucket, With: t.bucket})
			return errors.Join(err, os.RemoveAll(dir))
		},
		run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
			return b.timedRun(ctx, t, func() (report.Values, error) {
				var output bytes.Buffer
				took, err := runTimed(ctx, &output, line...)
				if err != nil {
					return nil, err
				}
				return report.Values{report.Elapsed: took.Seconds()}, t.checkRestored(output.Bytes())
			})
		},
	}
}

// checkRestored fails unless the report of a restore has all records of the topic.
func (t *coldTopic) checkRestored(text []byte) error {
	var restored struct {
		Topics []struct {
			Topic      string
			Partitions []struct {
				Start int64 `json:"start_offset"`
				End   int64 `json:"end_offset"`
			}
		}
	}
	if err := json.Unmarshal(text, &restored); err != nil {
		return fmt.Errorf("read the report of firn restore: %w", err)
	}
	complete := 0
	for _, topic := range restored.Topics {
		for _, p := range topic.Partitions {
			if topic.Topic == t.name && p.Start == 0 && p.End == t.records {
				complete++
			}
		}
	}
	if complete != t.partitions {
		return fmt.Errorf("firn restore has restored all records of only %d of %d partitions", complete, t.partitions)
	}
	return nil
}
