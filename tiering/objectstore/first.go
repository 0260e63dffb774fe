package objectstore

import (
	"context"
	"io/fs"
)

// shortPage is the listing page size that FirstKey requests. It is more than one because a page may contain directory
// marker objects, which listings skip.
const shortPage = 10

// pageSizeKey is the context key that passes a page size hint through all wrappers of a bucket. The hint never changes
// a listing's result.
type pageSizeKey struct{}

// FirstKey returns the first key in the bucket that is greater than after, or "" if there is none. It requests a short
// page instead of the usual thousand keys.
func FirstKey(ctx context.Context, bucket Bucket, after string) (key string, err error) {
	err = bucket.List(context.WithValue(ctx, pageSizeKey{}, shortPage), "", after, func(object ObjectInfo) error {
		key = object.Key
		return fs.SkipAll
	})
	return key, err
}

// PageSize returns how many keys a listing requests at a time, or 0 for the store's default.
func PageSize(ctx context.Context) int {
	size, _ := ctx.Value(pageSizeKey{}).(int)
	return size
}
