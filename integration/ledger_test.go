package integration

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// ledger is what the outside world knows of one partition: what was acknowledged to a producer, and what a consumer has
// seen. None of it may ever be otherwise.
type ledger struct {
	mu    sync.Mutex // guards the fields below
	known map[int64]fact
}

type fact struct {
	value string
	how   string
}

func (l *ledger) note(t testing.TB, record *kgo.Record, how string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known == nil {
		l.known = map[int64]fact{}
	}
	if before, ok := l.known[record.Offset]; ok && before.value != string(record.Value) {
		t.Errorf("offset %d was %s as %q and is now %s as %q", record.Offset,
			before.how, testbed.Shorten([]byte(before.value)), how, testbed.Shorten(record.Value))
		return
	}
	l.known[record.Offset] = fact{value: string(record.Value), how: how}
}

// size is how many records are known.
func (l *ledger) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.known)
}

// check compares what is in the partition now, from logStart on, with everything that was ever known of it.
func (l *ledger) check(t testing.TB, logStart int64, records []*kgo.Record) {
	t.Helper()
	l.mu.Lock()
	end := logStart + int64(len(records))
	for offset, before := range l.known {
		if offset >= end {
			t.Errorf("offset %d, which was %s, is gone: the log ends at %d", offset, before.how, end)
		}
	}
	l.mu.Unlock()
	for _, record := range records {
		l.note(t, record, "read")
	}
}

// follow reads a partition from its start, for as long as the scenario lasts, and tells the ledger.
func follow(b *testbed.Clients, topic string, partition int32, ledger *ledger) (stop func()) {
	client := b.Client(
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(0)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	)
	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() {
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil && !errors.Is(err, context.Canceled) {
				b.Errorf("consuming %s-%d: %v", topic, partition, err)
				return
			}
			for _, record := range fetches.Records() {
				ledger.note(b.T, record, "seen by a consumer")
			}
		}
	})
	stop = func() {
		cancel()
		reading.Wait()
		client.Close()
	}
	b.Cleanup(stop) // a test that fails must not leave it behind
	return stop
}

// stream is a producer that has one record after the other on its way, and tells the ledger of each acknowledgement. It
// is idempotent, and outlives the broker.
type stream struct {
	b      *testbed.Clients
	client *kgo.Client
	ledger *ledger
	sent   []*kgo.Record
	flying sync.WaitGroup
}

func newStream(b *testbed.Clients, ledger *ledger, options ...kgo.Opt) *stream {
	b.Helper()
	return &stream{b: b, ledger: ledger, client: b.Client(append([]kgo.Opt{
		kgo.ProducerLinger(0), kgo.MaxBufferedRecords(100_000),
	}, options...)...)}
}

// send hands records to the client, in batches of a few, so that each batch is a request.
func (p *stream) send(records ...*kgo.Record) {
	p.sent = append(p.sent, records...)
	for _, record := range records {
		p.flying.Add(1)
		p.client.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			defer p.flying.Done()
			if err != nil {
				if errors.Is(err, kgo.ErrClientClosed) { // the test has failed already
					return
				}
				p.b.Errorf("%q was not acknowledged: %v", testbed.Shorten(record.Value), err)
				return
			}
			p.ledger.note(p.b.T, record, "acknowledged")
		})
	}
}

// wait returns when everything that was sent is acknowledged.
func (p *stream) wait() {
	p.b.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.flying.Wait()
	}()
	select {
	case <-done:
	case <-time.After(5 * time.Minute):
		p.b.Fatalf("%d records were never acknowledged", p.client.BufferedProduceRecords())
	}
}

// expectOnceInOrder checks that records with the values sent are there, each exactly once and in the order of sending.
func expectOnceInOrder(t testing.TB, records, sent []*kgo.Record) {
	t.Helper()
	if len(records) != len(sent) {
		t.Errorf("%d records, want %d", len(records), len(sent))
	}
	for i := range min(len(records), len(sent)) {
		if !testbed.SameBytes(records[i].Value, sent[i].Value) {
			t.Fatalf("offset %d is %q, want %q", i, testbed.Shorten(records[i].Value), testbed.Shorten(sent[i].Value))
		}
	}
}
