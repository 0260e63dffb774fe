package restore

import (
	"context"

	plan "github.com/firnlog/firn/tiering/restore"
)

// recallChoice makes this restore use the checkpoint and the restore point of the restore that it continues. The bucket
// may have received newer ones since, but the segments that were converted, and the topics that were restored, belong
// to the earlier choice. At overrides it.
func (r *restoration) recallChoice(ctx context.Context) error {
	if !r.options.At.IsZero() {
		return nil
	}
	record, err := r.succession().Continued(ctx, r.bucket, r.options.Cluster)
	if record != nil && record.SkipBackup == r.options.SkipBackup {
		r.keep = record.Choice()
	}
	return err
}

// recordChoice writes the record of the restore, after the claim. A restore that adds topics to a node keeps the record
// of an earlier one.
func (r *restoration) recordChoice(ctx context.Context) error {
	earlier, err := plan.ReadRecord(ctx, r.bucket, r.plan.Cluster, r.cluster)
	if err != nil {
		return err
	}
	r.record = r.plan.NewRecord(r.cluster, r.options.SkipBackup)
	if earlier != nil && earlier.Result != nil {
		if r.existing {
			r.record = earlier
			return nil
		}
		r.record.Result = earlier.Result // the interrupted restore may have written a checkpoint with that result
	}
	return r.record.Write(ctx, r.bucket)
}

// recordResult completes the record. It must run before the first checkpoint, after which a later restore may select
// the new cluster in place of the old one.
func (r *restoration) recordResult(ctx context.Context) error {
	if !r.existing {
		r.record.Result = nil
	}
	r.record.Result = r.plan.Result(r.record.Result)
	return r.record.Write(ctx, r.bucket)
}
