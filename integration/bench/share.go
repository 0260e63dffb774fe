//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

const (
	shareRecordBytes = 200
	// shareBacklog is the most that a run consumes. shareReserve stays behind it, so that every fetch could be full.
	shareBacklog, shareReserve = 256 << 20, 64 << 20
)

func shareRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "consume-share-50MiB", Section: "Consume", Class: "A", Subject: "firn", Base: "Kafka",
			What: "One franz-go share consumer accepts a backlog of 200 B records, 500 per fetch, with a fetch limit of " +
				"50 MiB",
			Metrics: []report.Metric{report.Messages, report.CPUPerGB, report.Busy},
			Goals:   []report.Goal{{Metric: report.Messages, Value: 1}, {Metric: report.CPUPerGB, AtMost: true, Value: 0.5}},
			Seconds: 200, ByName: true,
		},
		run: func(ctx context.Context, b *bench) (report.Result, error) { return b.shareRow(ctx) },
	}}
}

func (b *bench) shareRow(ctx context.Context) (report.Result, error) {
	shape := replay.Shape{RecordBytes: shareRecordBytes, RequestBytes: 16 << 10}
	batch, err := b.events.Encode(shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	var sides [2]side
	var topics [2]string
	for i, kind := range []brokerKind{b.rival(firnOS), firnOS} {
		r, err := b.broker(ctx, kind)
		if err == nil {
			topics[i], err = b.topic(ctx, r, 1, nil)
		}
		if err == nil {
			batches := (shareBacklog + shareReserve) / shareRecordBytes / batch.Records
			err = errors.Join(r.fill(ctx, topics[i], 1, batch, batches), r.sync())
		}
		if err != nil {
			return report.Result{}, err
		}
		consumer := &shareConsumer{broker: r, topic: topics[i]}
		sides[i] = side{broker: r, before: consumer.join, run: consumer.run, after: consumer.leave, bounded: true}
	}
	result, err := b.compare(ctx, comparison{subject: sides[1], base: &sides[0], steady: report.Messages})
	return result, errors.Join(err, sides[0].broker.drop(ctx, topics[0]), sides[1].broker.drop(ctx, topics[1]))
}

// shareConsumer reads a topic from its start, in a new group for each run.
type shareConsumer struct {
	broker *running
	topic  string
	runs   int
	client *kgo.Client
}

// join returns once the first records have arrived, so that a run does not measure the assignment.
func (c *shareConsumer) join(ctx context.Context) error {
	c.runs++
	group := fmt.Sprint(c.topic, "-", c.runs)
	admin, err := kgo.NewClient(kgo.SeedBrokers(c.broker.Address))
	if err != nil {
		return err
	}
	defer admin.Close()
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")},
		},
	}}}
	response, err := request.RequestWith(ctx, admin)
	if err == nil {
		err = kerr.ErrorForCode(response.Resources[0].ErrorCode)
	}
	if err == nil {
		c.client, err = kgo.NewClient(kgo.SeedBrokers(c.broker.Address), kgo.ShareGroup(group), kgo.ConsumeTopics(c.topic),
			kgo.ShareMaxRecords(500), kgo.FetchMaxBytes(50<<20))
	}
	if err == nil {
		_, err = c.accept(ctx, 1)
	}
	return err
}

// accept polls for some records. Each poll accepts those of the previous one.
func (c *shareConsumer) accept(ctx context.Context, atLeast int64) (records int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for records < atLeast && err == nil {
		fetches := c.client.PollFetches(ctx)
		records, err = records+int64(fetches.NumRecords()), fetches.Err()
	}
	return records, err
}

func (c *shareConsumer) run(ctx context.Context, bytes int64) (int64, report.Values, error) {
	began := time.Now()
	records, err := c.accept(ctx, min(bytes, shareBacklog)/shareRecordBytes)
	return records * shareRecordBytes, report.Values{report.Messages: float64(records) / time.Since(began).Seconds()}, err
}

func (c *shareConsumer) leave(context.Context) error {
	c.client.Close()
	return nil
}
