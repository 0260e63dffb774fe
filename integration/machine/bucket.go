package machine

import (
	"context"
	"log/slog"
	"math/rand/v2"

	"github.com/firnlog/firn/tiering/objectstore"
)

// AsOpened puts a bucket behind the scheduling, timeouts and retries that one opened by its URL has.
func AsOpened(bucket objectstore.Bucket) objectstore.Bucket { return AsOpenedWith(bucket, func() {}) }

// AsOpenedWith is AsOpened with a function that is called for each repeated request.
func AsOpenedWith(bucket objectstore.Bucket, onRepeat func()) objectstore.Bucket {
	scheduled := objectstore.NewScheduled(timed{bucket}, objectstore.NewLimiter())
	scheduled.OnRepeat = onRepeat
	return objectstore.NewRetrying(scheduled, objectstore.NewRetrier(slog.New(slog.DiscardHandler),
		rand.New(rand.NewPCG(1, 2)), objectstore.DefaultRetryPolicy()))
}

// timed ends listings and deletions that hang, like the requests that they consist of in a real store.
type timed struct{ objectstore.Bucket }

func (b timed) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	ctx, cancel := context.WithTimeout(ctx, objectstore.DefaultRetryPolicy().AttemptTimeout)
	defer cancel()
	return b.Bucket.List(ctx, prefix, after, visit)
}

func (b timed) Delete(ctx context.Context, keys ...string) error {
	ctx, cancel := context.WithTimeout(ctx, objectstore.DefaultRetryPolicy().AttemptTimeout)
	defer cancel()
	return b.Bucket.Delete(ctx, keys...)
}

func (b timed) ListVersions(ctx context.Context, prefix string, visit func(objectstore.Version) error) error {
	ctx, cancel := context.WithTimeout(ctx, objectstore.DefaultRetryPolicy().AttemptTimeout)
	defer cancel()
	return objectstore.VersionsOf(b.Bucket).ListVersions(ctx, prefix, visit)
}

func (b timed) DeleteVersion(ctx context.Context, version objectstore.Version) error {
	return objectstore.VersionsOf(b.Bucket).DeleteVersion(ctx, version)
}
