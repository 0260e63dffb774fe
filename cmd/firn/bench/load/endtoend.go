package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/latency"
)

// EndToEnd is a fixed-rate Load that also consumes its records and tracks each one.
type EndToEnd struct {
	Load
	// Readers are the consumers. They must divide the topic's partitions among them, and start at the end offsets.
	Readers []*kgo.Client
	// ID is written into every record to identify this run. Warm-up records use ID+1.
	ID uint64
}

// Received is the result of an EndToEnd run.
type Received struct {
	Produced
	Received   int64
	Lost       int64 // acknowledged and not received
	Duplicates int64 // repeated deliveries
	Bytes      int64 // key and value bytes received
	// Elapsed is the time from the start of the measurement until the last record was received.
	Elapsed time.Duration
	// Latency is the time from a record's scheduled send time until it was received. Produced.Latency is the time until it
	// was acknowledged.
	Latency *latency.Histogram
}

// Run is like Load.Run, but also waits until every acknowledged record is received, or none arrives for Timeout.
func (e *EndToEnd) Run(ctx, interrupt context.Context) (Received, error) {
	if e.WarmUp > 0 {
		if _, err := e.run(ctx, interrupt, e.warmUp(), e.ID+1); err != nil || interrupt.Err() != nil {
			return Received{Produced: newTally().Produced, Latency: latency.NewHistogram()}, err
		}
	}
	return e.run(ctx, interrupt, e.measured(), e.ID)
}

func (e *EndToEnd) run(ctx, interrupt context.Context, p phase, id uint64) (Received, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	book := newLedger(id, p)
	p.track = book
	reading, stopReading := context.WithCancel(ctx)
	var readers sync.WaitGroup
	for _, reader := range e.Readers {
		readers.Go(func() {
			if err := book.read(reading, reader); err != nil {
				giveUp(err)
			}
		})
	}
	produced, err := e.Load.run(ctx, interrupt, p)
	if err == nil {
		err = book.settle(ctx, e.Timeout)
	}
	stopReading()
	readers.Wait()

	received := Received{Produced: produced, Received: book.count, Lost: book.missing, Duplicates: book.duplicates,
		Bytes: book.bytes, Latency: book.latency}
	if !book.last.IsZero() {
		received.Elapsed = book.last.Sub(p.began)
	}
	return received, err
}

// read polls a client and counts its records until ctx is done.
func (l *ledger) read(ctx context.Context, client *kgo.Client) error {
	for {
		fetches := client.PollFetches(ctx)
		now := time.Now()
		if ctx.Err() != nil {
			return nil
		}
		for _, failed := range fetches.Errors() {
			return fmt.Errorf("consume %s partition %d: %w", failed.Topic, failed.Partition, failed.Err)
		}
		l.take(fetches, now)
	}
}

// settle waits until all acknowledged records have been received, or no record has arrived for the duration patience.
// Records that are still missing count as lost, and do not cause an error.
func (l *ledger) settle(ctx context.Context, patience time.Duration) error {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for !l.complete() {
		select {
		case <-l.arrived:
			timer.Reset(patience)
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
