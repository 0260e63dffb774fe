package objectstore

import (
	"bytes"
	"context"
	"errors"
	"io"
)

// Retrying retries each operation that fails with ErrUnavailable. A read resumes after its last byte, and a listing
// after its last key. PutIfAbsent recognizes its own earlier success.
type Retrying struct {
	bucket  Bucket
	retrier *Retrier
}

var _ Bucket = (*Retrying)(nil)

// NewRetrying wraps bucket.
func NewRetrying(bucket Bucket, retrier *Retrier) *Retrying {
	return &Retrying{bucket: bucket, retrier: retrier}
}

// Put implements Bucket.
func (r *Retrying) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options PutOptions) error {
	return r.retrier.Do(ctx, Attempt{Operation: OpPut, Key: key, Bytes: size}, func(ctx context.Context) error {
		return r.bucket.Put(ctx, key, body, size, options)
	})
}

// PutIfAbsent implements Bucket. An attempt that failed may have created the object and only lost its response. So if a
// retry finds that the key exists, it reports created if the object's contents equal data.
func (r *Retrying) PutIfAbsent(ctx context.Context, key string, data []byte) (created bool, err error) {
	attempts := 0
	what := Attempt{Operation: OpPutIfAbsent, Key: key, Bytes: int64(len(data))}
	err = r.retrier.Do(ctx, what, func(ctx context.Context) error {
		attempts++
		var err error
		if created, err = r.bucket.PutIfAbsent(ctx, key, data); err != nil || created || attempts == 1 {
			return err
		}
		created, err = Holds(ctx, r.bucket, key, data)
		return err
	})
	return created && err == nil, err
}

// Holds reports whether an object exists and has exactly the given content.
func Holds(ctx context.Context, bucket Bucket, key string, data []byte) (bool, error) {
	info, err := bucket.Stat(ctx, key)
	if errors.Is(err, ErrNotFound) || err == nil && info.Size != int64(len(data)) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	found := make([]byte, len(data))
	if _, err := bucket.Get(ctx, key, 0, found); err != nil {
		if errors.Is(err, ErrNotFound) {
			return false, nil
		}
		return false, err
	}
	return bytes.Equal(found, data), nil
}

// Get implements Bucket.
func (r *Retrying) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	done := 0
	what := Attempt{Operation: OpGet, Key: key, Bytes: int64(len(dst))}
	err := r.retrier.Do(ctx, what, func(ctx context.Context) error {
		n, err := r.bucket.Get(ctx, key, offset+int64(done), dst[done:])
		done += n
		return err
	})
	return done, err
}

// Stat implements Bucket.
func (r *Retrying) Stat(ctx context.Context, key string) (info ObjectInfo, err error) {
	err = r.retrier.Do(ctx, Attempt{Operation: OpStat, Key: key}, func(ctx context.Context) error {
		info, err = r.bucket.Stat(ctx, key)
		return err
	})
	return info, err
}

// List implements Bucket. It sets no overall timeout, because visit may be slow. HTTP backends apply a timeout to each
// page request.
func (r *Retrying) List(ctx context.Context, prefix, startAfter string, visit func(ObjectInfo) error) error {
	var visitErr error
	what := Attempt{Operation: OpList, Key: prefix, untimed: true}
	err := r.retrier.Do(ctx, what, func(ctx context.Context) error {
		err := r.bucket.List(ctx, prefix, startAfter, func(info ObjectInfo) error {
			startAfter = info.Key
			visitErr = visit(info)
			return visitErr
		})
		if visitErr != nil {
			return nil
		}
		return err
	})
	if visitErr != nil {
		return IgnoreSkipAll(visitErr)
	}
	return err
}

// Delete implements Bucket. It sets no overall timeout, because the backend may send many requests, each with its own
// timeout.
func (r *Retrying) Delete(ctx context.Context, keys ...string) error {
	return r.retrier.Do(ctx, Attempt{Operation: OpDelete, untimed: true}, func(ctx context.Context) error {
		return r.bucket.Delete(ctx, keys...)
	})
}

// ListVersions implements Versions. A retry visits versions again.
func (r *Retrying) ListVersions(ctx context.Context, prefix string, visit func(Version) error) error {
	return r.retrier.Do(ctx, Attempt{Operation: OpList, Key: prefix, untimed: true}, func(ctx context.Context) error {
		return VersionsOf(r.bucket).ListVersions(ctx, prefix, visit)
	})
}

// DeleteVersion implements Versions.
func (r *Retrying) DeleteVersion(ctx context.Context, version Version) error {
	return r.retrier.Do(ctx, Attempt{Operation: OpDelete, Key: version.Key}, func(ctx context.Context) error {
		return VersionsOf(r.bucket).DeleteVersion(ctx, version)
	})
}
