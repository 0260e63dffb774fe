package manifest

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// The original of a placeholder is the damaged object whose offsets it covers in part. No manifest lists the original,
// but it stays in the bucket as long as its placeholder, because it may hold the only copy of those records.

// IsOriginal reports whether key is the original of the placeholder with the given key.
func IsOriginal(key, placeholder segment.Key) bool {
	placeholder.UploadID = command.Complement(placeholder.UploadID)
	placeholder.BaseOffset, placeholder.EndOffset = key.BaseOffset, key.EndOffset
	return key == placeholder
}

// OriginalName describes the original of a placeholder to an operator. Its offsets, and so its key, are not known.
func OriginalName(placeholder segment.Key) string {
	return fmt.Sprintf("the damaged object whose key ends in %s.seg", command.Complement(placeholder.UploadID).Hex())
}

// FindOriginal returns the key and size of a placeholder's original. The size is −1 if the bucket does not have it.
// It lists all segments up to the placeholder, because the original may begin before it.
func FindOriginal(ctx context.Context, bucket objectstore.Bucket, placeholder segment.Key) (
	original segment.Key, size int64, err error,
) {
	size = -1
	err = bucket.List(ctx, segment.Prefix(placeholder.ClusterID, placeholder.Partition), "",
		func(object objectstore.ObjectInfo) error {
			watchdog.Progress(ctx)
			switch key, err := segment.ParseKey(object.Key); {
			case err != nil:
			case key.BaseOffset > placeholder.BaseOffset:
				return fs.SkipAll
			case IsOriginal(key, placeholder):
				original, size = key, object.Size
			}
			return nil
		})
	if err != nil {
		return original, -1, fmt.Errorf("look for %s: %w", OriginalName(placeholder), err)
	}
	return original, size, nil
}
