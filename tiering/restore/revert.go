package restore

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// RevertConversions marks the segments that a restore, finished or not, has converted from a cluster's backup as
// abandoned. A later restore would otherwise prefer them to the cluster's own segments. It is idempotent, and does
// nothing if no restore point is readable.
func RevertConversions(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) error {
	location := backup.Location{Bucket: bucket, Cluster: cluster}
	choice, err := location.Choose(ctx)
	if err != nil || choice.Point == nil { // without the backup, converted segments are the only copy
		return err
	}
	read, err := checkpoint.Read(ctx, bucket, cluster)
	if errors.Is(err, checkpoint.ErrNone) {
		read = &checkpoint.Checkpoint{}
	} else if err != nil {
		return err
	}
	// Delete the record of the restore first, because it tells later restores that the converted segments exist.
	if err := location.DeleteRestored(ctx); err != nil {
		return err
	}
	listed := partitionsByID(read)
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, planning{}))
	group.SetLimit(objectstore.MaxRequests)
	for _, e := range choice.Point.Entries {
		edge := checkpoint.Edge{ClusterID: cluster, Partition: e.Partition, LeaderEpoch: e.LeaderEpoch}
		if partitions := listed[e.Partition.ID]; int(e.Partition.Partition) < len(partitions) {
			p := &partitions[e.Partition.Partition]
			edge.End, edge.LeaderEpoch = p.End, max(edge.LeaderEpoch, p.LeaderEpoch)
		}
		if e.Kind == backup.Records {
			group.Go(func() error { return abandonConverted(ctx, bucket, edge) })
		}
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("abandon the segments that the restore has converted: %w", err)
	}
	return nil
}

// abandonConverted marks a partition's converted segments as abandoned. It recognizes them by the jump in leader epoch,
// allowing for elections in the old cluster since the restore.
func abandonConverted(ctx context.Context, bucket objectstore.Bucket, edge checkpoint.Edge) error {
	keys, err := checkpoint.KeysBeyond(ctx, bucket, edge)
	for i := 0; i < len(keys) && err == nil; i++ {
		if epochs.FollowsRestore(edge.LeaderEpoch, keys[i].LeaderEpoch) {
			err = checkpoint.Abandon(ctx, bucket, keys[i])
		}
	}
	return err
}
