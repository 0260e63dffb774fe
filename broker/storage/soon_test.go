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

func TestSoonPolicyTakesTurnsAtTheDiskOnlyForLargeFlushes(t *testing.T) {
	for name, c := range map[string]struct {
		policy FlushPolicy
		bytes  int
		waits  bool
	}{
		"large":                   {FlushSoon, soonFlushBytes, true},
		"small":                   {FlushSoon, soonFlushBytes / 2, false},
		"awaited by the producer": {FlushGroup, soonFlushBytes, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, l := newDisk().open(t, Config{})
				l.SetPolicy(c.policy)
				for range c.bytes / (512 << 10) {
					appendBatch(t, l, batchOfBytes(600<<10), 0, 1)
				}
				steps := l.dir().committer.steps
				for range writeBackSteps { // other logs occupy the disk
					steps <- struct{}{}
				}
				defer runManager(t, m)()
				time.Sleep(2 * soonFlushDelay)
				if waits := l.FlushedOffset() < l.EndOffset(); waits != c.waits {
					t.Errorf("the flush waits: %t, want %t", waits, c.waits)
				}
				<-steps
				synctest.Wait()
				if l.FlushedOffset() != l.EndOffset() {
					t.Error("the log is not flushed although a step is free")
				}
			})
		})
	}
}
