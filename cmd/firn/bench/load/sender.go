package load

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/latency"
)

// sender produces one client's share of the records.
type sender struct {
	client *kgo.Client
	load   *Load
	random *rand.Rand
	idle   sync.Pool    // reusable *sending values, to avoid an allocation per record
	given  atomic.Int64 // the number of records passed to client.Produce
	// startDelay is owned by the sending goroutine until it exits.
	startDelay *latency.Histogram

	mu    sync.Mutex // guards tally, which the produce callbacks update
	tally tally
}

// tally accumulates produce results.
type tally struct {
	Produced
	last time.Time // time of the latest acknowledgement
}

func newTally() tally {
	return tally{Produced: Produced{Latency: latency.NewHistogram(), StartDelay: latency.NewHistogram()}}
}

// add merges the results of a sender that has finished.
func (t *tally) add(s *sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.Records += s.tally.Records
	t.Bytes += s.tally.Bytes
	t.Failed += s.tally.Failed
	t.Latency.Add(s.tally.Latency)
	t.StartDelay.Add(s.startDelay)
	if t.FirstFailure == nil {
		t.FirstFailure = s.tally.FirstFailure
	}
	if s.tally.last.After(t.last) {
		t.last = s.tally.last
	}
}

func newSender(load *Load, place int) *sender {
	s := &sender{client: load.Clients[place], load: load, random: rand.New(rand.NewPCG(load.Seed, uint64(place))),
		startDelay: latency.NewHistogram(), tally: newTally()}
	s.idle.New = func() any {
		next := &sending{sender: s}
		next.promise = next.onResult
		return next
	}
	return s
}

// sending is an in-flight record.
type sending struct {
	sender  *sender
	record  kgo.Record
	value   []byte // buffer for a tracked record's value
	number  int64
	due     time.Time
	track   tracker
	ctx     context.Context
	promise func(*kgo.Record, error) // the onResult method, bound once to avoid allocations
}

// run sends the records numbered first, first+step and so on, each at its scheduled time if the rate is fixed. It then
// waits for the acknowledgements.
func (s *sender) run(ctx, interrupt context.Context, p phase, first, step int64) {
	for number := first; number < p.total && ctx.Err() == nil && interrupt.Err() == nil; number += step {
		if p.open && p.schedule.Wait(interrupt, number) != nil {
			break
		}
		now := time.Now()
		if p.bounded && now.After(p.deadline) {
			break
		}
		due := now
		if p.open {
			due = p.schedule.At(number)
			s.startDelay.Record(now.Sub(due))
		}
		s.send(ctx, p.track, number, due)
	}
	// Flush fails only if ctx is cancelled, which Run reports.
	_ = s.client.Flush(ctx)
}

func (s *sender) send(ctx context.Context, track tracker, number int64, due time.Time) {
	next := s.idle.Get().(*sending)
	next.number, next.due, next.track, next.ctx = number, due, track, ctx
	value := s.load.Values[number%int64(len(s.load.Values))]
	if track != nil {
		next.value = append(next.value[:0], value...)
		track.stamp(next.value, number)
		value = next.value
	}
	next.record = kgo.Record{Topic: s.load.Topic, Partition: -1, Value: value}
	if len(s.load.Keys) > 0 {
		next.record.Key = s.load.Keys[s.random.IntN(len(s.load.Keys))]
	}
	s.given.Add(1)
	s.client.Produce(ctx, &next.record, next.promise)
}

// onResult is the produce callback. It counts the record's outcome.
func (n *sending) onResult(record *kgo.Record, err error) {
	now := time.Now()
	s := n.sender
	if err == nil && n.track != nil {
		n.track.acknowledged(n.number)
	}
	s.mu.Lock()
	switch {
	case err == nil:
		s.tally.Records++
		s.tally.Bytes += int64(len(record.Key) + len(record.Value))
		s.tally.Latency.Record(now.Sub(n.due))
		s.tally.last = now
	case n.ctx.Err() == nil:
		s.tally.Failed++
		if s.tally.FirstFailure == nil {
			s.tally.FirstFailure = err
		}
	}
	s.mu.Unlock()
	if err == nil { // after an error, an abandoned request may still reference the record
		s.idle.Put(n)
	}
}

// addProgress adds the sender's record counts to a Progress, and returns the acknowledged bytes.
func (s *sender) addProgress(to *Progress) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	to.Records += s.tally.Records
	to.Failed += s.tally.Failed
	return s.tally.Bytes
}
