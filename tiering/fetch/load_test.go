package fetch

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/tiering/objectstore"
)

// readOnce reads up to 1 MiB from an offset for a consumer.
func readOnce(ctx context.Context, reader *Reader, consumer any, offset, upTo int64) answer {
	return <-startRead(ctx, reader, storage.RemoteReadRequest{
		Offset: offset, MaxBytes: mib, AtLeastOne: true, UpTo: upTo, Consumer: consumer,
	})
}

// Two slow clients use up the memory for responses, so the next reads lose their chunks while they wait for it. If they
// then kept that memory at the end of the download queue, all others would fail.
func TestAReadThatHasMemoryForItsResponseDoesNotQueueAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const consumers, batches = 60, 40
		s := newSteadyStore(t)
		s.add(consumers, batches, 100_000)
		reader := s.reader(func(o *Options) { o.MemoryBytes = 8 * mib })
		var all sync.WaitGroup
		for i := range int64(consumers) {
			all.Go(func() {
				got := readOnce(t.Context(), reader, i, i*batches, s.remote.next)
				if got.err != nil {
					t.Errorf("consumer %d: %v", i, got.err)
					return
				}
				if i < 2 {
					time.Sleep(2 * time.Second)
				}
				got.result.Release()
			})
			synctest.Wait()
		}
		all.Wait()
	})
}

// The consumers wait for memory and leave most of the store's slots free.
func TestAWideLookUpIsNotSerialBesideAHundredConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lookUps, consumers, batches = 500, 100, 10
		s := newSteadyStore(t)
		s.add(lookUps, 1, 100)
		s.add(consumers, batches, 100_000)
		reader := s.reader(func(o *Options) { o.MemoryBytes = 8 * mib })
		ctx, leave := context.WithCancel(t.Context())
		var replay sync.WaitGroup
		defer replay.Wait()
		defer leave()
		for i := range int64(consumers) {
			replay.Go(func() {
				first := lookUps + i*batches
				if got := readOnce(ctx, reader, i, first, first+1); got.err == nil {
					got.result.Release()
				}
			})
		}
		time.Sleep(time.Millisecond)
		began := time.Now()
		var request errgroup.Group
		request.SetLimit(objectstore.MaxRequests)
		for i := range int64(lookUps) {
			request.Go(func() error {
				_, _, err := reader.OffsetForTimestamp(objectstore.WithFlow(ctx, "look-up"), tp, i)
				return err
			})
		}
		must(t, request.Wait())
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("%d look-ups take %v", lookUps, took)
		}
	})
}

// A search and an HTTP consumer have no connection, so each of their fetches is a flow of its own.
func TestAReaderWithAFlowForEachFetchDoesNotShrinkTheReadAheadOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(2, 200, 100_000)
		reader := s.reader()
		for i := range int64(100) {
			consume(t, reader, i, i, i+1, nil)
		}
		consume(t, reader, "consumer", 200, 210, nil)
		reader.chunks.mu.Lock()
		defer reader.chunks.mu.Unlock()
		if share := reader.chunks.share(); share != sharedBytes(128*mib)/2 {
			t.Errorf("one of two readers has %d bytes, want half of the memory", share)
		}
	})
}
