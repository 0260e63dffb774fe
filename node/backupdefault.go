package node

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// defaultBackupInterval is the backup interval of a new cluster. A restore then loses at most ten seconds of records,
	// if a round takes less than five.
	defaultBackupInterval = 5 * time.Second
	// lockedBucketKey is set under image.DefaultsName if the cluster was created in a bucket that locks new objects.
	lockedBucketKey = "bucket.locked"
	// backupDefaultTimeout limits the first attempt to record the default, which blocks a new cluster's first start.
	backupDefaultTimeout = 2 * time.Second
)

// startBackupDefault records the backup's default if this node has just created the cluster. While the object store or
// the quorum is unavailable, it retries in the background.
func startBackupDefault(ctx context.Context, parts *lifecycle.Parts, b *base.Base, unguarded objectstore.Bucket) {
	try := func(ctx context.Context) error {
		return b.IfNewCluster(func() error { return recordBackupDefault(ctx, b, unguarded) })
	}
	first, cancel := context.WithTimeout(ctx, backupDefaultTimeout)
	defer cancel()
	if try(first) == nil {
		return
	}
	parts.Run("the backup's default", func(ctx context.Context) error {
		backoff := retry.Backoff{Min: time.Second, Max: defaultBackupInterval}
		for err := try(ctx); err != nil && retry.Sleep(ctx, backoff.Next()) == nil; err = try(ctx) {
			// The health report shows either outage.
			b.Logger.Debug("failed to enable the continuous backup of the new cluster, retrying", "err", err)
		}
		<-ctx.Done()
		return nil
	})
}

// recordBackupDefault enables the backup in a new cluster, as a default that every explicit setting overrides. It
// leaves the backup off if the bucket locks new objects, which would keep every backup object for the whole retention.
func recordBackupDefault(ctx context.Context, b *base.Base, unguarded objectstore.Bucket) error {
	img := b.Meta.Image()
	if b.Restoring || !img.Supports(feature.BackupByDefault) || !mindsOccupants(&b.Config) {
		return nil
	}
	op := command.ConfigOp{
		Name: settings.BackupIntervalMs, Value: new(strconv.FormatInt(defaultBackupInterval.Milliseconds(), 10)),
	}
	if _, explicit := b.Config.Settings.Lookup(settings.BackupIntervalMs); !explicit {
		// Other failures, such as a missing permission, show no lock. The health report names them once the backup runs.
		switch err := objectstore.CheckPurge(ctx, unguarded); {
		case errors.Is(err, objectstore.ErrLocked):
			b.Logger.Warn("the continuous backup is off by default, because the bucket locks new objects and would keep "+
				"a second copy of all records; to enable it anyway, set "+settings.BackupIntervalMs+"=5000", "err", err)
			op = command.ConfigOp{Name: lockedBucketKey, Value: new("true")}
		case errors.Is(err, objectstore.ErrUnavailable) || ctx.Err() != nil:
			return errors.Join(err, ctx.Err())
		}
	}
	_, err := b.Meta.Propose(ctx, command.AlterConfigs{
		Resource: command.ResourceBroker, Name: image.DefaultsName, Ops: []command.ConfigOp{op},
	})
	return err
}
