package owner

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Bucket returns a wrapper of the bucket in which every write and deletion first calls Allow.
func (g *Guard) Bucket() objectstore.Bucket { return guarded{g.options.Bucket, g} }

type guarded struct {
	objectstore.Bucket
	guard *Guard
}

var (
	_ objectstore.Versions   = guarded{}
	_ objectstore.CopyKeeper = guarded{}
)

func (b guarded) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	if err := b.guard.Allow(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { cancel(b.awaitStop(ctx)) })
	err := b.Bucket.Put(ctx, key, body, size, options)
	cancel(nil)
	watcher.Wait()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, checkpoint.ErrNotOwner) {
		return cause
	}
	return err
}

// awaitStop rechecks ownership periodically until ctx is done, and returns an error if the cluster loses the bucket.
// Put then cancels its upload: a slow upload could otherwise complete after the new owner has erased the same records.
func (b guarded) awaitStop(ctx context.Context) error {
	for retry.Sleep(ctx, maxValidity/2) == nil {
		if err := b.guard.Allow(ctx); errors.Is(err, checkpoint.ErrNotOwner) {
			return err
		}
	}
	return nil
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

func (b guarded) KeptCopies(ctx context.Context) []string {
	return objectstore.KeptCopies(ctx, b.Bucket)
}
