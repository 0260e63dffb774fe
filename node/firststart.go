package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
)

// unstartedKey is in the state database of a restored node until the bucket has a record of its start.
const unstartedKey = "unstarted"

// MarkUnstarted makes a restored node record its first start in the bucket before it serves.
func MarkUnstarted(b *base.Base) error {
	if err := b.State.Space(state.SpaceVerify).Set([]byte(unstartedKey), []byte{1}); err != nil {
		return err
	}
	return b.State.Flush()
}

// recordFirstStart waits for an unreachable store: a restore that could still be taken back must accept no records.
func (h *history) recordFirstStart(ctx context.Context, b *base.Base, unguarded objectstore.Bucket) error {
	notes := b.State.Space(state.SpaceVerify)
	if note, err := notes.Get([]byte(unstartedKey)); err != nil || len(note) == 0 || b.Restoring {
		return err
	}
	backoff := retry.Backoff{Min: time.Second, Max: 10 * time.Second}
	for {
		err := h.mayStart(ctx) // a wrong store must not get the record
		if err == nil {
			err = checkpoint.RecordStart(ctx, unguarded, b.Meta.Image().ClusterID)
		}
		if err == nil {
			err = h.mayStart(ctx)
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

// mayStart is the ownership check for a first start. As with any start, a takeover does not prevent it.
func (h *history) mayStart(ctx context.Context) error {
	_, err := h.guard.Inspect(ctx)
	switch stop, stopped := errors.AsType[*owner.StopError](err); {
	case stopped && stop.Cause == owner.TakenOver:
		return nil
	case stopped && stop.Cause == owner.WrongStore:
		return fmt.Errorf("%w; if the restore was undone with --take-back, empty the node's directories", err)
	}
	return err
}
