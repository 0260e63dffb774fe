package gc

import (
	"context"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/backup"
)

// forgetPredecessors removes each predecessor that the metadata no longer refers to, once its backup is gone. This
// bounds the list, for which every ownership check reads the claims.
func (c *Collector) forgetPredecessors(ctx context.Context, _ rule) (nextMs int64, err error) {
	if c.options.UnusedPredecessors == nil {
		return never, nil
	}
	unused, err := c.options.UnusedPredecessors()
	if err != nil {
		return 0, err
	}
	for _, cluster := range unused {
		gone, err := backup.Location{Bucket: c.options.Bucket, Cluster: cluster}.PurgeIfEmpty(ctx)
		if err != nil { // not a failed round: the permission to delete old versions is optional
			c.options.Logger.Debug("failed to check the backup of a predecessor", "cluster", cluster.Hex(), "err", err)
		}
		if !gone {
			continue
		}
		if err := c.forget(ctx, command.ForgetPredecessor{Cluster: cluster}); err != nil {
			return 0, err
		}
		c.options.Logger.Info("no longer using the objects of an earlier cluster", "cluster", cluster.Hex())
	}
	return never, nil
}
