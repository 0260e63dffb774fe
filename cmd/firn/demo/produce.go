package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// batchBytes limits a batch to about a tenth of a day's events. The demo wants one segment per day, and a segment can
// roll only between batches.
const batchBytes = 16 << 10

// settings returns the topic config: one segment per day of event time, deleted locally as soon as it is uploaded.
// Time-based retention is off, because the events are from 2013.
func settings() map[string]*string {
	return map[string]*string{
		"remote.storage.enable": kadm.StringPtr("true"),
		"segment.ms":            kadm.StringPtr("86400000"),
		"retention.ms":          kadm.StringPtr("-1"),
		"local.retention.ms":    kadm.StringPtr("1"),
	}
}

// connect returns an ordinary Kafka client for node.
func connect(node Node, options ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(node.Addr()), kgo.ClientID("firn-demo"),
		kgo.MetadataMinAge(100 * time.Millisecond)}, options...)...)
	if err != nil {
		return nil, fmt.Errorf("create a client: %w", err)
	}
	return client, nil
}

func (s *show) createTopic(ctx context.Context, node Node) error {
	client, err := connect(node)
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, settings(), topic); err != nil {
		return fmt.Errorf("create topic %s: %w", topic, err)
	}
	return nil
}

// fillAndSink produces the events, and waits until the sealed segments are uploaded and deleted locally.
func (s *show) fillAndSink(ctx context.Context, node Node) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	shown := s.display.begin()
	produced := shown.bar("produced", len(s.events))
	sink := &sinking{node: node, total: int64(len(s.events)),
		remote: shown.bar("in the bucket", len(s.events)), dropped: shown.bar("remote only", len(s.events))}

	began := time.Now()
	var group sync.WaitGroup
	group.Go(func() {
		if err := sink.watch(ctx); err != nil {
			cancel(err)
		}
	})
	produceErr := s.produce(ctx, node, produced)
	s.written = time.Now()
	s.summary.ProduceSeconds = s.written.Sub(began).Seconds()
	if produceErr != nil {
		cancel(produceErr)
	}
	group.Wait()
	shown.end()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	s.summary.TierSeconds = time.Since(began).Seconds()
	s.tellWhatSank(sink)
	return s.checkBounds(ctx, node)
}

// produce sends every event, in order, and waits until all are acknowledged by the in-sync replicas.
func (s *show) produce(ctx context.Context, node Node, progress *bar) error {
	client, err := connect(node, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	var mu sync.Mutex // guards acknowledged and failure
	var acknowledged int64
	var failure error
	for i, e := range s.events {
		record := &kgo.Record{Key: e.key, Value: e.value, Timestamp: time.UnixMilli(e.timestamp)}
		client.Produce(ctx, record, func(record *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil && failure == nil:
				failure = fmt.Errorf("produce event %d: %w", i, err)
			case err == nil && record.Offset != int64(i) && failure == nil:
				failure = fmt.Errorf("event %d was acknowledged at offset %d", i, record.Offset)
			}
			acknowledged++
			if acknowledged%drawnEvery == 0 || acknowledged == int64(len(s.events)) {
				progress.set(acknowledged)
			}
		})
	}
	if err := client.Flush(ctx); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	mu.Lock()
	defer mu.Unlock()
	return failure
}
