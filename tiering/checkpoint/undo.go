package checkpoint

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// undoReadTimeout limits reading the checkpoint during an undo, so that the command line does not time out even if the
// undo has already waited for the topic's last uploads.
const undoReadTimeout = 5 * time.Second

// UndoCeilings computes the offsets at which an undeleted topic continues if its last records were lost, so that no
// offset is reused.
type UndoCeilings struct {
	Bucket objectstore.Bucket
	Logger *slog.Logger
}

// Of computes command.UndoDeletion.Ceilings for a deleted topic from its checkpointed high watermarks. It returns nil
// if no partition may lack records. If the newest checkpoint cannot be read, it uses MaxMargin, because an undo must
// also work while the bucket is unavailable.
func (u UndoCeilings) Of(ctx context.Context, img *image.Image, deleted *image.DeletedTopic,
	groups []command.SavedGroup,
) []int64 {
	if !slices.ContainsFunc(deleted.Uploads, image.LastUpload.MayLackRecords) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, undoReadTimeout)
	defer cancel()
	newest, err := Read(ctx, u.Bucket, img.ClusterID)
	if err == nil && len(newest.Damaged) > 0 {
		err = errors.New(newest.Damaged[0])
	} else if err == nil && newest.Root.FeatureLevel < feature.Watermarks {
		err = errors.New("the latest checkpoint is from before feature level 9")
	}
	var leastMargin int64
	if err != nil {
		leastMargin = MaxMargin
		u.Logger.Warn("failed to read the high watermarks of a deleted topic; its new records skip the largest margin",
			"topic", deleted.Topic.Name, "margin", leastMargin, "err", err)
	}
	return undoCeilings(deleted, newest.partitionsOfDeleted(deleted.Topic.ID), leastMargin, groups)
}

// partitionsOfDeleted returns the partitions of a topic in a checkpoint from before or after its deletion, or nil.
func (c *Checkpoint) partitionsOfDeleted(id kafka.TopicID) []Partition {
	if c == nil {
		return nil
	}
	if topic := c.byID[id]; topic != nil {
		return topic.Partitions
	}
	if i := slices.IndexFunc(c.Deleted, func(d DeletedTopic) bool { return d.Topic.ID == id }); i >= 0 {
		return c.Deleted[i].Topic.Partitions
	}
	return nil
}

func undoCeilings(deleted *image.DeletedTopic, saved []Partition, leastMargin int64, groups []command.SavedGroup,
) []int64 {
	committed := map[int32]int64{}
	for _, group := range groups {
		if kafka.IsImportPosition(group.Name) {
			continue
		}
		for _, offset := range group.Offsets {
			committed[offset.Partition] = max(committed[offset.Partition], offset.Offset)
		}
	}
	ceilings := make([]int64, len(deleted.Uploads))
	for i, p := range deleted.Topic.Partitions {
		if !deleted.Uploads[i].MayLackRecords() {
			continue
		}
		var watermark Watermark
		if i < len(saved) {
			watermark = saved[i].Watermark
		}
		watermark.Margin = max(watermark.Margin, leastMargin)
		ceilings[i] = watermark.Ceiling(max(p.Tier.End, p.Tier.Ceiling), committed[int32(i)])
	}
	return ceilings
}
