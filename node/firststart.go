package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
)

// unstartedKey is set in the state database of a restored node until the node has recorded its first start in the
// bucket.
const unstartedKey = "unstarted"

// MarkUnstarted makes a restored node record its first start in the bucket before it serves.
func MarkUnstarted(b *base.Base) error {
	if err := b.State.Space(state.SpaceVerify).Set([]byte(unstartedKey), []byte{1}); err != nil {
		return err
	}
	return b.State.Flush()
}

// IsUnstarted reports whether a state database is that of a restored node that has not recorded its first start.
func IsUnstarted(db *state.DB) (bool, error) {
	note, err := db.Space(state.SpaceVerify).Get([]byte(unstartedKey))
	return len(note) > 0, err
}

// recordFirstStart records in the bucket that a restored cluster has started, after which --take-back cannot undo the
// restore. It does nothing unless the node was marked by MarkUnstarted. It retries while the store is unreachable,
// because the node must not accept writes while the restore can still be undone.
func (h *history) recordFirstStart(ctx context.Context, b *base.Base, unguarded objectstore.Bucket) error {
	if unstarted, err := IsUnstarted(b.State); err != nil || !unstarted || b.Restoring {
		return err
	}
	notes, cluster := b.State.Space(state.SpaceVerify), b.Meta.Image().ClusterID
	backoff := retry.Backoff{Min: time.Second, Max: 10 * time.Second}
	for {
		err := h.mayStart(ctx, unguarded, cluster) // check first, to avoid writing to the wrong bucket
		if err == nil {
			err = checkpoint.RecordStart(ctx, unguarded, cluster)
		}
		if err == nil {
			err = h.mayStart(ctx, unguarded, cluster)
		}
		if err == nil {
			return errors.Join(notes.Delete([]byte(unstartedKey)), b.State.Flush())
		}
		if errors.Is(err, checkpoint.ErrNotOwner) || errors.Is(err, checkpoint.ErrTakenBack) {
			return err
		}
		b.Logger.Warn("failed to record the first start of the restored cluster in the bucket, retrying", "err", err)
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return fmt.Errorf("record the first start of the restored cluster: %w", errors.Join(err, ctx.Err()))
		}
	}
}

// mayStart runs the ownership check before a restored cluster's first start. As with any start, the node may start even
// if a later restore has taken over the bucket.
func (h *history) mayStart(ctx context.Context, unguarded objectstore.Bucket, cluster kafka.UUID) error {
	_, err := h.guard.Inspect(ctx)
	switch stop, stopped := errors.AsType[*owner.StopError](err); {
	case stopped && stop.Cause == owner.TakenOver:
		// A finished restore has a checkpoint. If this cluster has none, its restore was undone with --take-back before
		// the other cluster was restored.
		if newest, err := checkpoint.NewestKey(ctx, unguarded, cluster); err != nil || newest != "" {
			return err
		}
		return checkpoint.ErrTakenBack
	case stopped && stop.Cause == owner.WrongStore:
		return fmt.Errorf("%w; if the restore was undone with --take-back, empty the node's directories", err)
	}
	return err
}
