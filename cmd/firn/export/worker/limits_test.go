package worker

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/vfs"
)

func TestOnlyBackfillsWaitAndOnlyForThoseThatProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared, started := &table{worker: &worker{backfills: limit.NewGate(1)}}, time.Now()
		admit := func(offsets int64, after time.Duration) *run {
			r := &run{table: shared, ctx: t.Context(), running: new(sync.WaitGroup)}
			if err := r.admitBackfill(offsets); err != nil || time.Since(started) != after {
				t.Errorf("%d offsets start after %v, want %v: %v", offsets, time.Since(started), after, err)
			}
			return r
		}
		admit(backfillOffsets, 0).source.BucketBytes.Add(1)
		admit(backfillOffsets-1, 0)
		admit(backfillOffsets, 2*stalledAfter)
	})
}

func TestScratchFilesLeaveSpaceForTheLogs(t *testing.T) {
	const free, leave = 20 << 20, 10 << 20
	disk := vfs.NewMem()
	disk.SetFreeBytes(free)
	file, err := scratchFS{disk, "/", leave}.Create("/scratch")
	var size, n int
	for ; err == nil; size += n {
		n, err = file.WriteAt(make([]byte, 1<<20), int64(size))
	}
	if size < free-leave || size > free-leave+spaceCheckBytes {
		t.Errorf("the file has %d bytes: %v", size, err)
	}
}
