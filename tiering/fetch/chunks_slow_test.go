//go:build integration

package fetch

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestMemoryIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		for range 2 {
			r.bigSegment(40)
		}
		const limit = 32 * mib
		reader := r.reader(func(o *Options) { o.MemoryBytes, o.ReadAheadBytes = limit, 32*mib })
		r.delay = 10 * time.Millisecond
		var wait sync.WaitGroup
		for i := range 8 { // eight readers at different places
			wait.Go(func() {
				for offset := int64(100 * i); offset < int64(100*i+90); {
					result, err := r.read(reader, offset, 2*mib)
					if err != nil {
						t.Error(err)
						return
					}
					offset = result.NextOffset
					reader.chunks.mu.Lock()
					bytes, ahead := reader.chunks.bytes(), int64(0)
					for _, known := range reader.chunks.known {
						if known.ahead {
							ahead += known.cost
						}
					}
					reader.chunks.mu.Unlock()
					if bytes > limit || ahead > sharedBytes(limit) {
						t.Errorf("%d bytes of chunks, %d of them read ahead", bytes, ahead)
					}
					result.Release()
				}
			})
		}
		wait.Wait()
		time.Sleep(time.Minute) // queued read-ahead has no memory yet; it starts or is dropped
		reader.chunks.mu.Lock()
		defer reader.chunks.mu.Unlock()
		var sum int64
		for _, known := range reader.chunks.known {
			sum += known.cost
		}
		if sum != reader.chunks.bytes() {
			t.Errorf("%d bytes are in the books, %d in the cache", reader.chunks.bytes(), sum)
		}
		if r.mostBytes > 28*mib {
			t.Errorf("requests for %d bytes at a time", r.mostBytes)
		}
	})
}

// Whoever finds no room holds nothing, not even for the moment until he knows: who came then was let in for nothing, and
// gave back what nobody had taken.
func TestAnswersOfAChunkHoldItsMemoryOnce(t *testing.T) {
	r := newRemote(t)
	const room = 16 * mib
	reader := r.reader(func(o *Options) { o.MemoryBytes = room })
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	in := &chunk{size: 4 * mib}
	free := func() int64 {
		left := int64(0)
		for ; reader.responseMemory.TryAcquire(mib); left++ {
		}
		reader.responseMemory.Release(left * mib)
		return left * mib
	}
	if !reader.responseMemory.TryAcquire(14 * mib) {
		t.Fatal("there is no room at the start")
	}
	var wait sync.WaitGroup
	for range 8 {
		wait.Go(func() {
			for range 50_000 {
				if reader.holdChunk(ended, &visit{stream: &stream{}}, in) == nil {
					t.Error("there is room where there is none")
					return
				}
			}
		})
	}
	wait.Wait()
	reader.responseMemory.Release(14 * mib)
	for range 2 {
		if reader.holdChunk(ended, &visit{stream: &stream{}}, in) != nil {
			t.Error("there is no room where there is some")
		}
	}
	if left := free(); left != room-4*mib {
		t.Errorf("%d of %d bytes are free while a chunk is sent twice", left, room)
	}
	for range 2 {
		reader.sent(in)
	}
	if left := free(); left != room || r.metric("firn_tier_fetch_held_bytes") != 0 {
		t.Errorf("%d of %d bytes are free in the end", left, room)
	}
}
