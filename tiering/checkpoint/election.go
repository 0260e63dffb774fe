package checkpoint

import (
	"context"
	"errors"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Watermarks reads the newest checkpoint, and returns a function that looks up a partition's high watermark in it. If
// that checkpoint does not bound the logs, as when it is missing or damaged, each watermark has MaxMargin.
func Watermarks(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (
	func(kafka.TopicIDPartition) Watermark, error,
) {
	newest, err := Read(ctx, bucket, cluster)
	if err != nil && !errors.Is(err, ErrNone) {
		return nil, err
	}
	return func(id kafka.TopicIDPartition) (watermark Watermark) {
		if saved := newest.partitionsOfDeleted(id.ID); int(id.Partition) < len(saved) {
			watermark = saved[id.Partition].Watermark
		}
		if err != nil || len(newest.Damaged) > 0 || newest.Root.FeatureLevel < feature.Watermarks {
			watermark.Margin = MaxMargin
		}
		return watermark
	}, nil
}
