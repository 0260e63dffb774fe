//go:build integration

package fetch

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestReadingAheadDoesNotDelayWhoWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.bigSegment(60)
		r.bigSegment(3)
		reader := r.reader(func(o *Options) { o.Concurrency = 1 })
		for _, offset := range []int64{0, 10, 40, 80} { // 28 MiB are to be read ahead
			result, err := r.read(reader, offset, mib)
			must(t, err)
			result.Release()
			if offset == 40 {
				r.mu.Lock()
				r.delay = time.Second // from here on the store is slow
				r.mu.Unlock()
			}
		}
		begun := time.Now()
		result, err := r.read(reader, 600, mib)
		must(t, err)
		result.Release()
		// One request is under way; then come the tail and the chunk.
		if waited := time.Since(begun); waited > 3*time.Second {
			t.Errorf("it takes %v", waited)
		}
	})
}
