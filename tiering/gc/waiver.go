package gc

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// waiver allows deleting expired records and deleted topics that checkpoints still reference, because a full bucket
// accepts no new checkpoint. The zero value covers nothing.
type waiver struct {
	index uint64       // the metadata log index at the request; later garbage is not covered
	saved *image.Image // the topics of the newest checkpoint, which a restore would use
}

// WaiveCheckpoints lets the collector delete the records that have expired and the topics that were dropped so far,
// without waiting for checkpoints. Grace periods and pins still apply. The waiver ends when this node stops being the
// controller.
func (c *Collector) WaiveCheckpoints() {
	c.options.Logger.Warn("deleting expired records and deleted topics without a checkpoint, as an operator has " +
		"requested; until the next one is written, a restore reports their objects as missing")
	c.waived.Store(c.options.Metadata.Image().Index)
	c.Wake()
}

// updateWaiver updates c.waiver. It reads the newest checkpoint once per call of WaiveCheckpoints.
func (c *Collector) updateWaiver(ctx context.Context, settled uint64) error {
	switch index := c.waived.Load(); {
	case index <= settled:
		c.waiver = waiver{}
	case index != c.waiver.index:
		read, err := checkpoint.Salvage(ctx, c.options.Bucket, c.options.ClusterID)
		if errors.Is(err, checkpoint.ErrNone) {
			read, err = &checkpoint.Checkpoint{}, nil
		}
		if err != nil {
			return fmt.Errorf("find the objects that a restore needs: %w", err)
		}
		c.waiver = waiver{index, read.WithDeleted().Image()}
	}
	return nil
}

// covers reports whether a garbage entry may be deleted without a new checkpoint, because a restore from the saved
// checkpoint would then lack only expired records. That restore still needs replaced objects above the log start
// offset. It also needs all uploads since the checkpoint, expired or not, because it stops at the first gap.
func (w waiver) covers(piece command.Garbage, now *image.Image) bool {
	if piece.Index > w.index || piece.Kind == command.ReplacedManifest {
		return false
	}
	_, end := rangeOf(piece)
	if saved, found := w.saved.PartitionByID(piece.Partition); found && saved.Tier != nil && end > saved.Tier.End {
		return false
	}
	topic, _ := now.TopicInfoByID(piece.Partition.ID)
	live, found := now.PartitionByID(piece.Partition)
	return found && live.Tier != nil && end <= live.Tier.Start && !settings.IsHeld(topic.Configs)
}
