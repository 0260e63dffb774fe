//go:build linux

package replay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/latency"
)

// Keyed is a franz-go producer with acks=all and 1 ms of linger, and a consumer that follows it. A record's key is its
// scheduled time, which spreads the records over the partitions and tells the consumer their age.
type Keyed struct {
	producer, consumer *kgo.Client
	values             [][]byte
	origin             time.Time // keys are nanoseconds since then
}

// Delays are the times from the schedule of each record until its acknowledgement and until the consumer had it.
type Delays struct{ Acknowledged, Consumed *latency.Histogram }

// NewKeyed makes the clients of a topic that nobody else writes to. The consumer skips records without a key.
func NewKeyed(addresses []string, topic string, values [][]byte) (*Keyed, error) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.DefaultProduceTopic(topic),
		kgo.ProducerLinger(time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return nil, err
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumeTopics(topic))
	if err != nil {
		producer.Close()
		return nil, err
	}
	return &Keyed{producer: producer, consumer: consumer, values: values, origin: time.Now()}, nil
}

// Close ends both clients.
func (k *Keyed) Close() {
	k.producer.Close()
	k.consumer.Close()
}

// Run produces some records at a fixed rate, and returns when all are acknowledged and consumed. After an error, the
// clients must be closed.
func (k *Keyed) Run(ctx context.Context, count int64, perSecond float64) (Delays, error) {
	delays := Delays{Acknowledged: latency.NewHistogram(), Consumed: latency.NewHistogram()}
	schedule := latency.NewSchedule(time.Now(), perSecond)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return k.produce(ctx, count, schedule, delays.Acknowledged) })
	group.Go(func() error { return k.consume(ctx, count, delays.Consumed) })
	return delays, group.Wait()
}

func (k *Keyed) produce(ctx context.Context, count int64, schedule latency.Schedule, waits *latency.Histogram) error {
	due, err := newAlarm(ctx)
	if err != nil {
		return err
	}
	defer due.close()
	var failure error // promises are called one after the other, and before Flush returns
	promise := func(record *kgo.Record, err error) {
		waits.Record(k.age(record))
		if failure == nil {
			failure = err
		}
	}
	for i := range count {
		at := schedule.At(i)
		if err := due.wait(at); err != nil {
			return errors.Join(ctx.Err(), err)
		}
		key := binary.BigEndian.AppendUint64(nil, uint64(at.Sub(k.origin)))
		k.producer.Produce(ctx, &kgo.Record{Key: key, Value: k.values[i%int64(len(k.values))]}, promise)
	}
	if err := k.producer.Flush(ctx); err != nil {
		return fmt.Errorf("wait for the last acknowledgement: %w", err)
	}
	return failure
}

func (k *Keyed) consume(ctx context.Context, count int64, waits *latency.Histogram) error {
	for waits.Count() < count {
		fetches := k.consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume, after %d of %d records: %w", waits.Count(), count, err)
		}
		fetches.EachRecord(func(record *kgo.Record) {
			if record.Key != nil {
				waits.Record(k.age(record))
			}
		})
	}
	return nil
}

func (k *Keyed) age(record *kgo.Record) time.Duration {
	return time.Since(k.origin) - time.Duration(binary.BigEndian.Uint64(record.Key))
}
