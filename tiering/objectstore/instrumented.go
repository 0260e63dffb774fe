package objectstore

import (
	"context"
	"errors"
	"io"
	"time"
)

// Instrumented records the metrics of a bucket: requests, bytes, errors by status, and durations.
type Instrumented struct {
	bucket  Bucket
	name    string // value of the bucket label
	metrics *Metrics

	billedAfterDeletion func(string, PutOptions) time.Duration // see Traits; may be nil
}

var _ Bucket = (*Instrumented)(nil)

// NewInstrumented wraps bucket, and labels its metrics with name.
func NewInstrumented(bucket Bucket, name string, metrics *Metrics) *Instrumented {
	return &Instrumented{bucket: bucket, name: name, metrics: metrics}
}

// observe records a finished request. A read past the end of an object, a missing object and a cancellation are not
// counted as errors.
func (i *Instrumented) observe(operation Operation, started time.Time, carried int64, err error) {
	name := string(operation)
	i.metrics.requests.WithLabelValues(i.name, name).Inc()
	i.metrics.bytes.WithLabelValues(i.name, name).Add(float64(carried))
	i.metrics.duration.WithLabelValues(i.name, name).Observe(time.Since(started).Seconds())
	var failure *Error
	if errors.As(err, &failure) && !errors.Is(err, ErrNotFound) && !errors.Is(err, io.ErrUnexpectedEOF) &&
		!errors.Is(err, context.Canceled) {
		i.metrics.errors.WithLabelValues(i.name, name, StatusOf(err)).Inc()
	}
}

// Put implements Bucket.
func (i *Instrumented) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options PutOptions) error {
	started := time.Now()
	err := i.bucket.Put(ctx, key, body, size, options)
	carried := size
	if err != nil {
		carried = 0 // the number of bytes sent is unknown
	}
	i.observe(OpPut, started, carried, err)
	i.countMinimumTime(key, carried, options)
	return err
}

func (i *Instrumented) countMinimumTime(key string, size int64, options PutOptions) {
	if i.billedAfterDeletion == nil {
		return
	}
	if rest := i.billedAfterDeletion(key, options); rest > 0 {
		i.metrics.minimumTime.WithLabelValues(i.name).Add(float64(size) * rest.Seconds())
	}
}

// PutIfAbsent implements Bucket.
func (i *Instrumented) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	started := time.Now()
	created, err := i.bucket.PutIfAbsent(ctx, key, data)
	i.observe(OpPutIfAbsent, started, int64(len(data)), err)
	if created {
		i.countMinimumTime(key, int64(len(data)), PutOptions{})
	}
	return created, err
}

// Get implements Bucket.
func (i *Instrumented) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	started := time.Now()
	n, err := i.bucket.Get(ctx, key, offset, dst)
	i.observe(OpGet, started, int64(n), err)
	return n, err
}

// Stat implements Bucket.
func (i *Instrumented) Stat(ctx context.Context, key string) (ObjectInfo, error) {
	started := time.Now()
	info, err := i.bucket.Stat(ctx, key)
	i.observe(OpStat, started, 0, err)
	return info, err
}

// List implements Bucket. The duration is that of the whole listing, visits included.
func (i *Instrumented) List(ctx context.Context, prefix, startAfter string, visit func(ObjectInfo) error) error {
	started := time.Now()
	err := i.bucket.List(ctx, prefix, startAfter, visit)
	i.observe(OpList, started, 0, err)
	return err
}

// Delete implements Bucket.
func (i *Instrumented) Delete(ctx context.Context, keys ...string) error {
	started := time.Now()
	err := i.bucket.Delete(ctx, keys...)
	i.observe(OpDelete, started, 0, err)
	return err
}

// ListVersions implements Versions.
func (i *Instrumented) ListVersions(ctx context.Context, prefix string, visit func(Version) error) error {
	started := time.Now()
	err := VersionsOf(i.bucket).ListVersions(ctx, prefix, visit)
	i.observe(OpList, started, 0, err)
	return err
}

// DeleteVersion implements Versions.
func (i *Instrumented) DeleteVersion(ctx context.Context, version Version) error {
	started := time.Now()
	err := VersionsOf(i.bucket).DeleteVersion(ctx, version)
	i.observe(OpDelete, started, 0, err)
	return err
}
