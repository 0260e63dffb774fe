package worker

import (
	"time"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// A table's first plan is a backfill if it has backfillOffsets. At most maxBackfills read at a time, which bounds
	// memory and scratch space when many topics get a table at once. Other runs never wait.
	backfillOffsets = 100_000
	maxBackfills    = 2
	// A backfill that has read nothing for stalledAfter gives up its place, so that it delays no other.
	stalledAfter = 5 * time.Second
)

// admitBackfill waits for the turn of a first plan with some offsets. The turn ends with the run, or when that stalls.
func (r *run) admitBackfill(offsets int64) error {
	if offsets < backfillOffsets || r.admitted {
		return nil
	}
	if err := r.backfills.Enter(r.ctx); err != nil {
		return err
	}
	r.admitted = true
	r.running.Go(func() {
		defer r.backfills.Leave()
		for before := int64(0); retry.Sleep(r.ctx, stalledAfter) == nil; {
			read := r.source.BucketBytes.Load() + r.source.BrokerBytes.Load()
			if read == before {
				return
			}
			before = read
		}
	})
	return nil
}
