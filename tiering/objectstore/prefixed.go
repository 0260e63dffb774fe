package objectstore

import (
	"context"
	"io"
)

// Prefixed is a view of the objects under a key prefix of a bucket. It adds the prefix to keys and strips it from
// listings. Errors contain the full keys, so that operators can find the objects in the store.
type Prefixed struct {
	bucket Bucket
	dir    string // the prefix with its trailing slash, or ""
}

var _ Bucket = (*Prefixed)(nil)

// NewPrefixed returns the part of bucket below a prefix, which is a valid key, or empty for the whole bucket.
func NewPrefixed(bucket Bucket, dir string) *Prefixed {
	if dir != "" {
		dir += "/"
	}
	return &Prefixed{bucket: bucket, dir: dir}
}

// Put implements Bucket.
func (p *Prefixed) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options PutOptions) error {
	return p.bucket.Put(ctx, p.dir+key, body, size, options)
}

// PutIfAbsent implements Bucket.
func (p *Prefixed) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	return p.bucket.PutIfAbsent(ctx, p.dir+key, data)
}

// Get implements Bucket.
func (p *Prefixed) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	return p.bucket.Get(ctx, p.dir+key, offset, dst)
}

// Stat implements Bucket.
func (p *Prefixed) Stat(ctx context.Context, key string) (ObjectInfo, error) {
	info, err := p.bucket.Stat(ctx, p.dir+key)
	if err != nil {
		return ObjectInfo{}, err
	}
	info.Key = key
	return info, nil
}

// List implements Bucket.
func (p *Prefixed) List(ctx context.Context, prefix, startAfter string, visit func(ObjectInfo) error) error {
	if startAfter != "" {
		startAfter = p.dir + startAfter
	}
	return p.bucket.List(ctx, p.dir+prefix, startAfter, func(info ObjectInfo) error {
		info.Key = info.Key[len(p.dir):]
		return visit(info)
	})
}

// Delete implements Bucket.
func (p *Prefixed) Delete(ctx context.Context, keys ...string) error {
	whole := make([]string, len(keys))
	for i, key := range keys {
		whole[i] = p.dir + key
	}
	return p.bucket.Delete(ctx, whole...)
}

// ListVersions implements Versions.
func (p *Prefixed) ListVersions(ctx context.Context, prefix string, visit func(Version) error) error {
	return VersionsOf(p.bucket).ListVersions(ctx, p.dir+prefix, func(version Version) error {
		version.Key = version.Key[len(p.dir):]
		return visit(version)
	})
}

// DeleteVersion implements Versions.
func (p *Prefixed) DeleteVersion(ctx context.Context, version Version) error {
	version.Key = p.dir + version.Key
	return VersionsOf(p.bucket).DeleteVersion(ctx, version)
}
