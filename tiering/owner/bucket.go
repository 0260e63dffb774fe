package owner

import (
	"context"
	"io"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Bucket returns the bucket behind the guard: every write and deletion asks Allow before its first request.
func (g *Guard) Bucket() objectstore.Bucket { return guarded{g.options.Bucket, g} }

type guarded struct {
	objectstore.Bucket
	guard *Guard
}

var _ objectstore.Versions = guarded{}

func (b guarded) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	if err := b.guard.Allow(ctx); err != nil {
		return err
	}
	return b.Bucket.Put(ctx, key, body, size, options)
}

func (b guarded) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	if err := b.guard.Allow(ctx); err != nil {
		return false, err
	}
	return b.Bucket.PutIfAbsent(ctx, key, data)
}

func (b guarded) Delete(ctx context.Context, keys ...string) error {
	if err := b.guard.Allow(ctx); err != nil {
		return err
	}
	return b.Bucket.Delete(ctx, keys...)
}

func (b guarded) ListVersions(ctx context.Context, prefix string, visit func(objectstore.Version) error) error {
	return objectstore.VersionsOf(b.Bucket).ListVersions(ctx, prefix, visit)
}

func (b guarded) DeleteVersion(ctx context.Context, version objectstore.Version) error {
	if err := b.guard.Allow(ctx); err != nil {
		return err
	}
	return objectstore.VersionsOf(b.Bucket).DeleteVersion(ctx, version)
}
