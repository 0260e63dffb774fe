package catalog

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// readableKey is a probe object, used to test read access with credentials that cannot list.
const readableKey = ownPrefix + "/readable.json"

// unlisted wraps a table's bucket to report missing objects as ErrNotFound even if the credentials do not allow
// listing. Without that permission, S3 responds to a request for a missing object with 403.
type unlisted struct{ objectstore.Bucket }

// Unwrap returns the bucket, for objectstore.VersionsOf.
func (u unlisted) Unwrap() objectstore.Bucket { return u.Bucket }

// Stat implements objectstore.Bucket.
func (u unlisted) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	info, err := u.Bucket.Stat(ctx, key)
	return info, u.explain(ctx, key, err)
}

// Get implements objectstore.Bucket.
func (u unlisted) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	n, err := u.Bucket.Get(ctx, key, offset, dst)
	return n, u.explain(ctx, key, err)
}

func (u unlisted) explain(ctx context.Context, key string, err error) error {
	failure, ok := errors.AsType[*objectstore.Error](err)
	if !ok || !errors.Is(err, objectstore.ErrDenied) || !u.isMissing(ctx, key) {
		return err
	}
	missing := *failure
	missing.Kind, missing.Err = objectstore.ErrNotFound, nil
	return &missing
}

// isMissing reports whether access to key was denied because the object does not exist, rather than because the
// credentials cannot read or have expired. It may write the probe object readableKey.
func (u unlisted) isMissing(ctx context.Context, key string) bool {
	listed := false
	err := u.List(ctx, key, "", func(first objectstore.ObjectInfo) error {
		listed = first.Key == key
		return fs.SkipAll
	})
	if err == nil || errors.Is(err, objectstore.ErrUnavailable) {
		return err == nil && !listed
	}
	_, err = u.Bucket.Stat(ctx, readableKey)
	if err != nil && u.Put(ctx, readableKey, strings.NewReader("{}"), 2, objectstore.PutOptions{}) == nil {
		_, err = u.Bucket.Stat(ctx, readableKey)
	}
	if err != nil {
		return false
	}
	_, err = u.Bucket.Stat(ctx, key) // the credentials may have been renewed since the first request
	return errors.Is(err, objectstore.ErrDenied)
}
