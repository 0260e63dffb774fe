package upload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/firnlog/firn/internal/retry"
)

// CommitScratch is like UploadScratch for a partition of the running cluster that has no leader. It commits each
// segment in the partition's current leader epoch, so an election ends it. After a failure, the next scratch log
// continues at the new remote end.
func (u *Uploader) CommitScratch(ctx context.Context, scratch Scratch, random *rand.Rand) error {
	t, log := u.NewTask(scratch.Partition, Settings{}, random), scratch.Log
	tier, err := t.openTier(ctx, log)
	if err != nil {
		return err
	}
	if tier.End != scratch.Tier.End {
		return fmt.Errorf("%w to %d", errMoved, tier.End)
	}
	jobs, err := t.planScratch(ctx, scratch)
	if err != nil {
		return err
	}
	t.packing.hurry() // the partition is offline meanwhile
	for i, job := range jobs {
		object, err := t.uploadOnce(ctx, log, job, len(jobs)-i, func() {})
		for errors.Is(err, errNotSaved) && retry.Sleep(ctx, notSavedWait) == nil {
			object, err = t.uploadOnce(ctx, log, job, len(jobs)-i, func() {})
		}
		if err == nil {
			tier, err = t.commit(ctx, log, tier, object.entry)
			object.lease.Release()
		}
		if err != nil {
			return fmt.Errorf("upload the offsets [%d, %d): %w", job.BaseOffset, job.EndOffset, err)
		}
	}
	return nil
}
