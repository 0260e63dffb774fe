package fetch

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/tiering/cache"
)

const fetchWait = 500 * time.Millisecond

// connection returns the context of a new consumer.
func connection(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	return ctx
}

// Local records that follow in the request fill the rest of the response, so a read gets only its reserved room.
func TestSmallObjectsFitIntoTheRoomThatPollReserves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := newWideTopic()
		topic.addPartition(t, slices.Repeat([][]int{{50_000}}, 20)...)
		reader, ctx, offset := topic.reader(newRemote(t), 128*mib), connection(t), int64(0)
		for i := 0; i < 200 && offset < topic.end(0); i++ {
			polls := []storage.RemotePoll{{Partition: tp, Offset: offset, MaxBytes: mib}}
			end := reader.Poll(ctx, polls)
			got := <-startRead(ctx, reader, storage.RemoteReadRequest{
				Offset: offset, MaxBytes: mib, AtLeastOne: true, UpTo: topic.end(0), Consumer: ctx,
				Claim: func(bytes int) bool { return bytes <= polls[0].ReadyBytes },
			})
			end()
			must(t, got.err)
			got.result.Release()
			offset = got.result.NextOffset
			time.Sleep(10 * time.Millisecond)
		}
		if offset < topic.end(0) {
			t.Errorf("the consumer is at offset %d of %d after 200 fetches", offset, topic.end(0))
		}
	})
}

// longestWait reads a partition with a pause after each fetch, and returns the longest time without records.
func (c *poller) longestWait(ctx context.Context, p int, pause time.Duration) (longest time.Duration) {
	for since := time.Now(); c.offsets[p] < c.topic.end(p); {
		before := c.offsets[p]
		if err := c.fetch(ctx, fetchWait, p); err != nil {
			c.t.Error(err)
			break
		}
		longest = max(longest, time.Since(since))
		if c.offsets[p] > before {
			time.Sleep(pause)
			since = time.Now()
		}
	}
	return longest
}

// holdResponse reads the first batch of a partition for a client that takes some time to receive it.
func holdResponse(t *testing.T, reader *Reader, p int, takes time.Duration) {
	done := make(chan answer, 1)
	reader.StartRead(t.Context(), partitionID(p), storage.RemoteReadRequest{AtLeastOne: true, UpTo: 1, Consumer: p},
		func(result storage.RemoteReadResult, err error) { done <- answer{result, err} })
	if got := <-done; got.err == nil {
		time.Sleep(takes)
		got.result.Release()
	}
}

func TestChunksStayWithinTheLimitWhileResponsesAreNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic, r := newWideTopic(), newRemote(t)
		for range 9 {
			topic.addPartition(t, []int{3_900_000})
		}
		reader := topic.reader(r, 8*mib)
		var clients sync.WaitGroup
		defer clients.Wait()
		for p := range 2 {
			clients.Go(func() { holdResponse(t, reader, p, 30*time.Second) })
			time.Sleep(time.Second)
		}
		most := int64(0)
		for p := 2; p < 9; p++ {
			must(t, topic.poller(t, reader).fetch(connection(t), 100*time.Millisecond, p))
			time.Sleep(1300 * time.Millisecond)
			reader.chunks.mu.Lock()
			most = max(most, reader.chunks.bytes())
			reader.chunks.mu.Unlock()
		}
		if most > 8*mib {
			t.Errorf("chunks use %d MiB of 8, beside the responses", most/mib)
		}
	})
}

// Other partitions have records, so no fetch waits for a download. Their chunks evict those that no stream needs.
func TestHoleAtTheEndOfASegmentIsPassedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(5, batchOf(1, 1000, 0))
		r.add(0, batchOf(1, 1000, 1))
		r.delay = 30 * time.Millisecond
		reader, ctx := r.reader(), connection(t)
		passed := remoteSegment{entry: r.entries[0], partition: tp}.object()
		for range 20 {
			end, began := reader.Poll(ctx, []storage.RemotePoll{{Partition: tp, Offset: 1, MaxBytes: mib}}), time.Now()
			got := <-startRead(ctx, reader, storage.RemoteReadRequest{
				Offset: 1, MaxBytes: mib, AtLeastOne: true, UpTo: r.next, Consumer: ctx,
				Claim: func(int) bool { return time.Since(began) < time.Millisecond },
			})
			end()
			must(t, got.err)
			got.result.Release()
			if got.result.NextOffset == r.next {
				return
			}
			synctest.Wait()
			reader.Drop(map[cache.Object]struct{}{passed: {}})
		}
		t.Errorf("20 fetches got no records, with %d downloads", len(r.requests()))
	})
}

func TestReadIsUrgentIfItsChunkIsEvictedAfterPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := newWideTopic()
		topic.addPartition(t, []int{600_000, 3 * mib})
		reader, ctx := topic.reader(newRemote(t), 8*mib), connection(t)
		must(t, topic.poller(t, reader).fetch(ctx, fetchWait, 0))
		defer reader.Poll(ctx, []storage.RemotePoll{{Partition: tp, Offset: 1, MaxBytes: mib}})()
		reader.Drop(reader.Objects())                                             // as a look-up or an urgent read of another consumer may do
		defer reader.Poll(connection(t), []storage.RemotePoll{{Partition: tp}})() // with two streams, chunks are small
		select {
		case got := <-startRead(ctx, reader, storage.RemoteReadRequest{
			Offset: 1, MaxBytes: mib, AtLeastOne: true, UpTo: 2, Consumer: ctx, Claim: func(int) bool { return true },
		}):
			must(t, got.err)
			got.result.Release()
		case <-time.After(fetchWait):
			t.Error("the fetch expires, although the memory is free and the store is idle")
		}
	})
}
