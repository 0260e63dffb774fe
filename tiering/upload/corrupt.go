package upload

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// losses caches whether a partition's remote segments have lost offsets.
type losses struct {
	any     atomic.Bool
	version int64 // the tier state version that was checked last; only Run uses it
}

// HasLostOffsets reports whether the remote segments may have lost offsets.
func (t *Task) HasLostOffsets() bool { return t.losses.any.Load() }

// checkLosses updates HasLostOffsets if the manifest has changed.
func (t *Task) checkLosses() {
	partition, found := t.options.Metadata.Image().PartitionByID(t.partition.ID)
	if !found || partition.Tier == nil || partition.Tier.Version == t.losses.version {
		return
	}
	if _, items, err := t.options.Metadata.Items(t.partition.ID); err == nil { // on error, the next call tries again
		t.losses.any.Store(manifest.HasLost(items...))
		t.losses.version = partition.Tier.Version
	}
}

// maySalvage returns nil if a corrupt segment may be uploaded without its corrupt batches, and otherwise an error with
// the reason.
func (t *Task) maySalvage() error {
	img := t.options.Metadata.Image()
	var copies int
	if partition, found := img.PartitionByID(t.partition.ID); found {
		copies = len(partition.Replicas)
	} else if partition, found = img.DeletedPartition(t.partition.ID); found {
		copies = len(partition.ISR) // a deleted partition has no replicas; only its last ISR keeps the log
	} else {
		return errFenced
	}
	if copies > 1 {
		return errOtherReplicas
	}
	return nil
}

var errOtherReplicas = errors.New("another replica may have an intact copy; if none has, reassign the partition to " +
	"this broker alone, which gives up the corrupt batches")

// blockedBy returns an error that includes reason if the next segment to upload is corrupt. from is the first offset to
// upload.
func blockedBy(segments []storage.SegmentInfo, from int64, reason error) error {
	for _, s := range segments {
		if s.EndOffset <= from {
			continue
		}
		if s.Damaged {
			return fmt.Errorf("uploads wait at the corrupt segment [%d, %d): %s", s.BaseOffset, s.EndOffset, reason.Error())
		}
		break
	}
	return nil
}

// openCorrupt saves a copy of a corrupt segment outside the log, and then opens the segment. If the disk is too full
// for the copy and the topic has no legal hold, it continues without a copy, because the upload may be needed to free
// space.
func (t *Task) openCorrupt(log *storage.Log, base int64) (storage.SegmentFiles, error) {
	path, err := t.options.KeepCorrupt(log, base)
	img := t.options.Metadata.Image()
	topic, _ := topicInfoOf(img, t.partition.ID.ID)
	switch {
	case err == nil:
		t.logger().Warn("kept a copy of a corrupt segment", "segment", base, "directory", path)
	case errors.Is(err, storage.ErrNoSpace) && !img.Forbids(topic, image.RemoveRecords):
		t.logger().Error("the disk has no room for a copy of a corrupt segment", "segment", base)
	default:
		return storage.SegmentFiles{}, fmt.Errorf("keep a copy of the corrupt segment: %w", err)
	}
	return log.CorruptSegmentFiles(base)
}

// salvage builds an object from the intact batches of a corrupt segment, and logs the lost offsets.
func (t *Task) salvage(ctx context.Context, files storage.SegmentFiles, tail segment.Tail) (*segment.Object, error) {
	tail.DataBytes, tail.OffsetIndex = files.Data.Size(), files.OffsetIndex
	object, err := segment.Salvage(ctx, files.Data, tail)
	if err != nil {
		return nil, err
	}
	for _, lost := range object.Tail.Lost {
		t.logger().Error("records are lost: uploading a corrupt segment without them", "segment", tail.IndexBaseOffset,
			"base", lost.BaseOffset, "end", lost.EndOffset)
	}
	return object, nil
}
