package fetch

import (
	"context"
	"sync"
	"time"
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
