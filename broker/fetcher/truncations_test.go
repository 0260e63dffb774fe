package fetcher

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func TestManyLogsRestartInParallelAndHoldUpNoOtherPartition(t *testing.T) {
	const restarting, syncs = 1000, 20 * time.Millisecond
	inWorld(t, 1+restarting, oneThread(), func(w *world) {
		live, leader := w.partitions[0], w.leaders[2]
		w.mu.Lock()
		for _, p := range w.partitions[1:] {
			leader.errs[p.id.Partition] = kafka.OffsetMovedToTieredStorage
			p.restart = func() {
				time.Sleep(syncs)
				w.mu.Lock()
				defer w.mu.Unlock()
				delete(leader.errs, p.id.Partition)
			}
		}
		w.mu.Unlock()
		after := func(wait time.Duration) (replicated int64, left int) {
			time.Sleep(wait)
			synctest.Wait()
			w.mu.Lock()
			defer w.mu.Unlock()
			return live.next.Offset, len(leader.errs)
		}
		w.produce(2, 0, 1)
		after(syncs / 2)
		w.produce(2, 0, 1)
		if replicated, left := after(syncs); replicated != 2 || left != restarting-truncationsAtOnce {
			t.Errorf("after one round, %d of 2 records are replicated and %d logs are left", replicated, left)
		}
		if _, left := after(restarting / truncationsAtOnce * syncs); left != 0 {
			t.Errorf("%d logs have not restarted", left)
		}
	})
}
