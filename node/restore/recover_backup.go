package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/convert"
	"github.com/firnlog/firn/tiering/objectstore"
	plan "github.com/firnlog/firn/tiering/restore"
)

// addBackup converts the continuous backup to remote segments for the partitions without a surviving in-sync replica,
// and then refreshes c.found. If a backup object is damaged, the records before it are still recovered. A dry run only
// adds a warning to the report.
func (c *recovery) addBackup(ctx context.Context, bucket objectstore.Bucket, recorded []command.CheckpointID) error {
	whole, err := c.found.PlanConversions(ctx, bucket, c.survived, c.lost)
	if err != nil || whole == nil {
		return err
	}
	b := whole.Backup
	if b.Conversions = slices.DeleteFunc(b.Conversions, c.hasInSyncSurvivor); len(b.Conversions) == 0 {
		return nil
	}
	c.report.warn("The continuous backup has newer records than the remote segments for partitions without a surviving "+
		"in-sync replica (%d). The recovery uploads them as segments, which takes about %d bytes in the data directory.",
		len(b.Conversions), convert.ScratchBytes(b))
	if !c.executes {
		return nil
	}
	if err := runConversions(ctx, c.files, whole, convert.Options{Bucket: bucket, AllowDamaged: true}); err != nil {
		return fmt.Errorf("convert the backup to remote segments: %w", err)
	}
	before := c.found
	if c.found, err = plan.Continue(ctx, bucket, c.left, c.left.End().Term, recorded, c.lost); err != nil {
		return err
	}
	c.found.Outdated = c.found.Outdated || before.Outdated
	c.found.Damaged = union(union(c.found.Damaged, before.Damaged), b.Damaged)
	return nil
}

func (c *recovery) hasInSyncSurvivor(conversion plan.Conversion) bool {
	id := conversion.Entry.Partition
	p, known := c.survived.PartitionByID(id)
	epoch := conversion.Topic.Partitions[id.Partition].LeaderEpoch
	return known && judgeLog(p, epoch, c.lost, c.found.Outdated) < logBehind
}
