package worker

import (
	"time"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// A table's first export counts as a backfill if it covers at least backfillOffsets offsets. A backfill needs one of
	// maxBackfills slots to start, which limits memory and scratch space when many topics get a table at once. All other
	// exports are exempt from this limit.
	backfillOffsets = 100_000
	maxBackfills    = 2
	// stalledAfter is how long a backfill may read nothing before it gives up its slot, so that it does not block waiting
	// backfills.
	stalledAfter = 5 * time.Second
)

// admitBackfill waits for one of the maxBackfills slots if a table's first export covers at least backfillOffsets
// offsets. The slot is released when the export ends or stalls.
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
