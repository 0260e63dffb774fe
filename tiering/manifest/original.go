package manifest

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// The original of a placeholder is the damaged object whose first offsets it covers. No manifest lists the original,
// but it stays in the bucket as long as its placeholder, because it may hold the only copy of those records.

// IsOriginal reports whether key is the original of the placeholder with the given key.
func IsOriginal(key, placeholder segment.Key) bool {
	placeholder.UploadID, placeholder.EndOffset = command.Complement(placeholder.UploadID), key.EndOffset
	return key == placeholder
}

// OriginalName describes the original of a placeholder to an operator. Its end offset, and so its key, is not known.
func OriginalName(placeholder segment.Key) string {
	return fmt.Sprintf("the damaged object whose key ends in %s.seg", command.Complement(placeholder.UploadID).Hex())
}

// FindOriginal returns the key and size of a placeholder's original. The size is −1 if the bucket does not have it.
func FindOriginal(ctx context.Context, bucket objectstore.Bucket, placeholder segment.Key) (
	original segment.Key, size int64, err error,
) {
	size = -1
	prefix := segment.Prefix(placeholder.ClusterID, placeholder.Partition)
	err = bucket.List(ctx, prefix, segment.StartAfterIn(prefix, placeholder.BaseOffset),
		func(object objectstore.ObjectInfo) error {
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
