//go:build integration

package storage

import (
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/vfs"
)

// TestReadersNeverSeeAHalfWhileTheLogMoves appends, rolls, flushes and drops segments on real files with tiny caches,
// while readers check every batch they get.
func TestReadersNeverSeeAHalfWhileTheLogMoves(t *testing.T) {
	d := &disk{fs: vfs.OS(), store: newMemoryStore()}
	dir := t.TempDir()
	m, l := d.open(t, Config{SegmentBytes: 4000, IndexIntervalBytes: 300}, func(o *ManagerOptions) {
		o.Dirs, o.MaxOpenFiles, o.MaxOpenIndexes = []Directory{{Path: dir}}, 2, 2
	})
	stop := runManager(t, m)
	defer stop()
	var done atomic.Bool
	var group errgroup.Group
	group.Go(func() error {
		defer done.Store(true)
		for i := range 3000 {
			if _, err := tryAppend(l, batchOf(1+i%4, int64(i)), 0, int64(i)); err != nil {
				return err
			}
			if i%50 == 0 {
				l.RequestFlush()
			}
		}
		return nil
	})
	group.Go(func() error {
		for !done.Load() {
			l.SetHighWatermark(l.EndOffset())
			start := max(l.LogStartOffset(), l.HighWatermark()-1500)
			if err := l.MoveLogStart(start); err != nil {
				return err
			}
			if _, err := l.MoveLocalStart(start, "test"); err != nil {
				return err
			}
		}
		return nil
	})
	for range 3 {
		group.Go(func() error { return readUntil(l, &done) })
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}
