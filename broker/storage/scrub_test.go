package storage

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firnlog/firn/internal/vfs"
)

const scrubWeek = 7 * 24 * time.Hour

// scrubFor runs a scrubber for some time, and returns the bytes that this process has scrubbed.
func (r *resting) scrubFor(c *Scrubber, d time.Duration) int64 {
	ctx, cancel := context.WithTimeout(r.t.Context(), d)
	defer cancel()
	r.must(c.Run(ctx))
	return int64(testutil.ToFloat64(r.env.metrics.scrubbedBytes))
}

func TestScrubFindsEachKindOfDamageWithinAWeek(t *testing.T) {
	for name, damage := range map[string]func(*resting){
		"flipped":   func(r *resting) { r.flip(r.first(logSuffix), inFirstValue) },
		"removed":   func(r *resting) { r.must(r.fs.Remove(r.first(logSuffix))) },
		"truncated": func(r *resting) { r.must(vfs.WriteFileAtomic(r.fs, r.first(logSuffix), r.batches[0])) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newResting(t)
			damage(r)
			r.scrubFor(NewScrubber(r.manager, scrubWeek), scrubWeek)
			if found := r.DamagedSegments(); len(found) != 1 || found[0].EndOffset != 12 || r.FailedReads() != 0 {
				t.Errorf("%s: the scrub finds %+v, with %d failed reads", name, found, r.FailedReads())
			}
		})
	}
}

func TestScrubKeepsItsScheduleThroughDailyRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, scrubbed := newResting(t), int64(0)
		r.must(r.fs.Remove(r.first(timeIndexSuffix)))
		for range 7 {
			r.restart()
			scrubbed += r.scrubFor(NewScrubber(r.manager, scrubWeek), scrubWeek/7-time.Second)
		}
		if _, err := r.fs.Stat(r.first(timeIndexSuffix)); err != nil || scrubbed != r.Segments()[0].Size {
			t.Errorf("%d bytes were scrubbed; the index: %v", scrubbed, err)
		}
	})
}

func TestScrubOnRequestReportsCorruptionThatARestartDoesNotHide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		r.flip(r.first(logSuffix), inFirstValue)
		c := NewScrubber(r.manager, 0)
		r.scrubFor(c, scrubWeek)
		if r.Damage() != nil {
			t.Fatal("a disabled scrub has run")
		}
		c.Request()
		r.scrubFor(c, time.Second)
		if s := c.Status(); s.Running || s.Failed != 1 || s.Findings[0].EndOffset != 12 || s.CheckedBytes != s.Bytes {
			t.Errorf("the status is %+v", s)
		}
		r.restart()
		c = NewScrubber(r.manager, 0)
		r.scrubFor(c, time.Second)
		if r.Damage() == nil {
			t.Error("the restart has hidden the corruption")
		}
		r.flip(r.first(logSuffix), inFirstValue)
		r.scrubFor(c, time.Second)
		if r.Damage() != nil {
			t.Errorf("the file is intact again: %v", r.Damage())
		}
	})
}

func TestScrubIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		for r.Size() < 3*scrubStep {
			appendBatch(t, r.Log, batchOf(30_000, 1), 6, 1)
		}
		r.must(r.Roll())
		r.must(r.Flush())
		time.Sleep(scrubWeek)
		if got := r.scrubFor(NewScrubber(r.manager, scrubWeek), time.Second); got < scrubStep || got >= 2*scrubStep {
			t.Errorf("%d bytes were scrubbed in a second", got)
		}
	})
}
