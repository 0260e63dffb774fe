package fetch

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

// farStore is a store across a network: each request waits, and all answers together have a rate.
type farStore struct {
	*remote
	delay          time.Duration
	bytesPerSecond int64

	mu   sync.Mutex // guards the field below
	free time.Time  // when the network is free again
}

func (f *farStore) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	f.mu.Lock()
	now := time.Now()
	begin := now.Add(f.delay)
	if f.free.After(begin) {
		begin = f.free
	}
	f.free = begin.Add(time.Duration(int64(len(dst)) * int64(time.Second) / f.bytesPerSecond))
	until := f.free
	f.mu.Unlock()
	time.Sleep(until.Sub(now))
	return f.remote.Get(ctx, key, offset, dst)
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
