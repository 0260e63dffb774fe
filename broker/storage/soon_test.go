package storage

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSoonPolicyFlushesAfterASecondOrEnoughBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, l := newDisk().open(t, Config{})
		l.SetPolicy(FlushSoon)
		defer runManager(t, m)()
		flushedAfter := func(bytes int, wait time.Duration) bool {
			for appended := 0; appended < bytes; {
				batch := batchOfBytes(512 << 10)
				appendBatch(t, l, batch, 0, 1)
				appended += len(batch)
			}
			time.Sleep(wait)
			synctest.Wait()
			return l.FlushedOffset() == l.EndOffset()
		}
		if flushedAfter(soonFlushBytes/2, soonFlushDelay/2) {
			t.Error("a few bytes were flushed before the delay")
		}
		if !flushedAfter(0, soonFlushDelay) {
			t.Error("a few bytes were not flushed after the delay")
		}
		if !flushedAfter(soonFlushBytes, 0) {
			t.Error("many bytes waited for the delay")
		}
	})
}
