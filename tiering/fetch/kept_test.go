package fetch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A consumer leaves its read-ahead behind when it disconnects, and also when it reaches the local log.
func TestConsumersThatHaveLeftFillOnlyTheKeptPartOfTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const consumers, batches, kept = 3, 400, 16 * mib
		s := newSteadyStore(t)
		s.add(1, 10, 100_000)
		s.add(consumers, batches, 100_000)
		reader := s.reader(func(o *Options) { o.MemoryBytes, o.KeptBytes = 1024*mib, kept })
		for i := range int64(consumers) {
			ctx, disconnect := context.WithCancel(t.Context())
			consume(t, reader, ctx, 10+i*batches, 110+i*batches, nil)
			disconnect()
		}
		time.Sleep(24 * time.Hour)
		s.usage()
		for range 3 {
			consume(t, reader, connection(t), 0, 10, nil)
			synctest.Wait()
		}
		if bytes := s.remote.metric("firn_tier_fetch_cache_bytes"); bytes > kept {
			t.Errorf("%.0f MiB are kept a day after their consumers have left, want at most %d", bytes/mib, kept/mib)
		}
		if requests := s.usage().Requests; requests != 1 {
			t.Errorf("three reads of one object of 1 MB take %d requests", requests)
		}
	})
}
