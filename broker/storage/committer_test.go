package storage

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestFlushWorkersStartOnDemandUpToTheirLimitAndEndWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, log := newDisk().open(t, Config{})
		defer m.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c := newCommitter()
		go func() { _ = c.run(ctx) }()
		for _, logs := range []int{0, 1, 3, 3, flushWorkers + 4, flushWorkers, 1} {
			log.flushing <- struct{}{} // every flush hangs
			for range logs {
				c.request(&residence{log: log})
				synctest.Wait()
			}
			queued := len(c.ready)
			<-log.flushing
			synctest.Wait()
			workers := int(c.idle.Load())
			if queued != max(logs-flushWorkers, 0) || workers != min(logs+1, maxIdleWorkers) || len(c.ready) > 0 {
				t.Errorf("of %d logs, %d waited and %d remain, with %d idle workers", logs, queued, len(c.ready), workers)
			}
		}
	})
}
