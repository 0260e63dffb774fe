package fetch

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
)

// RecordOrMarkerSince is like OffsetForTimestamp, but always counts transaction markers, as retention does, and ignores
// lost offsets.
func (r *Reader) RecordOrMarkerSince(ctx context.Context, tp kafka.TopicIDPartition, timestamp int64) (
	found storage.TimestampOffset, ok bool, err error,
) {
	err = r.lookUp(ctx, tp, func(ctx context.Context, tree *manifest.Tree) error {
		for from := tree.VisibleStart; ; {
			entry, may, err := tree.FindTimestamp(ctx, timestamp, from)
			if !may || err != nil {
				return err
			}
			if found, ok, err = r.timestampIn(ctx, tree, entry, timestamp, from, true); ok || err != nil {
				return err
			}
			from = entry.EndOffset
		}
	})
	return found, ok && err == nil, err
}
