//go:build integration

package fetch

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

// Readers in order, each in a part of its own, get together what the store gives, although the memory has no room for
// what all of them would like to have read ahead; nearly nothing is asked for twice, and none of them is left behind.
func TestManyReadersTogetherAreAsFastAsTheStore(t *testing.T) {
	for _, readers := range []int{1, 8, 20, 40} {
		synctest.Test(t, func(t *testing.T) {
			r := newRemote(t)
			const segmentMiB = 8
			segments := max(readers, 4)
			for range segments {
				r.bigSegment(segmentMiB)
			}
			far := &farStore{remote: r, delay: 30 * time.Millisecond, bytesPerSecond: 200e6}
			reader := r.reader(func(o *Options) { o.Bucket, o.MemoryBytes = far, 64*mib })
			begun := time.Now()
			var wait sync.WaitGroup
			var first, last time.Duration
			var mu sync.Mutex
			each := int64(segments / readers * segmentMiB * 10)
			for i := range int64(readers) {
				wait.Go(func() {
					for offset := i * each; offset < (i+1)*each; {
						got := <-startRead(context.Background(), reader, storage.RemoteReadRequest{
							Offset: offset, MaxBytes: mib + mib/4, AtLeastOne: true, UpTo: r.next,
						})
						if got.err != nil {
							t.Error(got.err)
							return
						}
						time.Sleep(time.Millisecond) // it goes to the client, which asks again
						offset = got.result.NextOffset
						got.result.Release()
					}
					mu.Lock()
					defer mu.Unlock()
					if first == 0 {
						first = time.Since(begun)
					}
					last = time.Since(begun)
				})
			}
			wait.Wait()
			synctest.Wait()
			took := time.Since(begun)
			total := 0
			for _, data := range r.data {
				total += len(data)
			}
			least := time.Duration(total) * time.Second / 200e6
			t.Logf("%d readers: %v instead of %v, %d requests", readers, took, least, r.chunkGets(t))
			if took > 2*least+200*time.Millisecond { // beside the beginning
				t.Errorf("%d readers take %v, the store would take %v", readers, took, least)
			}
			r.mu.Lock() // read-ahead can still be running
			defer r.mu.Unlock()
			if r.allBytes > total*5/4 {
				t.Errorf("%d readers download %d bytes for %d", readers, r.allBytes, total)
			}
			if first < last/2 {
				t.Errorf("the first of %d readers is done after %v, the last after %v", readers, first, last)
			}
		})
	}
}

// What was read ahead of consumers that have left stays for a while, and then is in nobody's way: the next one has as
// much read ahead as the first.
func TestWhatWasReadAheadOfOthersIsNotInTheWayForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		for range 30 {
			r.bigSegment(8)
		}
		far := &farStore{remote: r, delay: 30 * time.Millisecond, bytesPerSecond: 200e6}
		reader := r.reader(func(o *Options) { o.Bucket, o.MemoryBytes, o.ReadAheadBytes = far, 64*mib, 16*mib })
		consume := func(from, to int64) time.Duration {
			begun := time.Now()
			for offset := from; offset < to; {
				got := <-startRead(context.Background(), reader, storage.RemoteReadRequest{
					Offset: offset, MaxBytes: mib + mib/4, AtLeastOne: true, UpTo: r.next,
				})
				must(t, got.err)
				offset = got.result.NextOffset
				got.result.Release()
			}
			return time.Since(begun)
		}
		alone := consume(0, 600)
		for from := int64(1200); from < 2000; from += 200 { // none of them comes to what is read ahead of it
			consume(from, from+100)
		}
		time.Sleep(2 * time.Second)
		if took := consume(0, 600); took > alone*5/4 {
			t.Errorf("it takes %v, the first one took %v", took, alone)
		}
	})
}
