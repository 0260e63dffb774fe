package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/internal/limit"
)

// Versions is implemented by a Bucket whose store can keep data that List does not show. It is optional. A wrapper that
// neither changes keys nor restricts access can instead have a method Unwrap() Bucket.
type Versions interface {
	// ListVersions visits, in any order, the noncurrent versions, delete markers and unfinished uploads under a prefix, as
	// far as the store can list them. An error from visit ends the listing and is returned unchanged. visit must not
	// block.
	ListVersions(ctx context.Context, prefix string, visit func(Version) error) error
	// DeleteVersion permanently deletes a version. Deleting a missing version is not an error.
	DeleteVersion(ctx context.Context, version Version) error
}

// Version identifies a noncurrent version, a delete marker or an unfinished upload of a key.
type Version struct {
	Key, ID string
	Kind    VersionKind
	// Generation is true if ID is a Google Cloud Storage generation number.
	Generation bool
}

// VersionKind classifies a Version.
type VersionKind int

// The kinds of versions.
const (
	// Noncurrent is a version that was overwritten or deleted, or an Azure snapshot. Older delete markers count as
	// Noncurrent, so that they are deleted before the newest marker. Otherwise a store might resurrect the object when a
	// marker is deleted just as it becomes current.
	Noncurrent VersionKind = iota
	// DeleteMarker hides the older versions of its key. Deleting it before those versions would bring the object back.
	DeleteMarker
	// UnfinishedUpload is a multipart upload that was neither completed nor aborted.
	UnfinishedUpload
)

// VersionsOf returns the Versions implementation of bucket, following Unwrap methods. It returns NoVersions if there is
// none.
func VersionsOf(bucket Bucket) Versions {
	switch b := bucket.(type) {
	case Versions:
		return b
	case interface{ Unwrap() Bucket }:
		return VersionsOf(b.Unwrap())
	}
	return NoVersions{}
}

// NoVersions is the Versions of a store that keeps nothing after a deletion.
type NoVersions struct{}

// ListVersions implements Versions.
func (NoVersions) ListVersions(context.Context, string, func(Version) error) error { return nil }

// DeleteVersion implements Versions.
func (NoVersions) DeleteVersion(context.Context, Version) error { return nil }

// maxPurgeBatch limits the versions that Purge collects from one listing, which bounds its memory to about 50 MB. Purge
// lists again for the rest.
const maxPurgeBatch = 100_000

// Purge permanently deletes the noncurrent versions, delete markers and unfinished uploads that ListVersions finds
// under a prefix, and returns their number. If match is not nil, it selects the keys. Current objects are kept. If the
// store lists a multipart upload that is in progress, the upload is aborted and must start again.
func Purge(ctx context.Context, bucket Bucket, prefix string, match func(key string) bool) (deleted int, err error) {
	return purge(ctx, VersionsOf(bucket), prefix, match, maxPurgeBatch)
}

func purge(ctx context.Context, store Versions, prefix string, match func(string) bool, batchSize int) (int, error) {
	deleted, previous := 0, map[Version]bool{}
	window := limit.Window[Version]{Items: MaxRequests}
	remove := func(ctx context.Context, v Version) (Version, error) { return v, store.DeleteVersion(ctx, v) }
	// Two complete listings are needed. The first finds the old versions. The second confirms that they are gone, so that
	// their delete markers can be removed safely.
	for complete := 0; complete < 2; {
		batch, more, err := purgeBatch(ctx, store, prefix, match, batchSize)
		if err != nil || len(batch) == 0 {
			return deleted, err
		}
		if i := slices.IndexFunc(batch, func(v Version) bool { return previous[v] }); i >= 0 {
			return deleted, fmt.Errorf("version %s of %s still exists after its deletion: %w", batch[i].ID, batch[i].Key,
				ErrMisbehaves)
		}
		clear(previous)
		for version, err := range limit.Ordered(ctx, window, limit.Each(batch), remove) {
			if err != nil {
				return deleted, err
			}
			deleted, previous[version] = deleted+1, true
		}
		if !more {
			complete++
		}
	}
	return deleted, nil
}

// purgeBatch returns versions that can be deleted in any order, and reports whether batchSize has left some out.
func purgeBatch(ctx context.Context, store Versions, prefix string, match func(string) bool, batchSize int) (
	batch []Version, more bool, err error,
) {
	var markers []Version
	hasData := map[string]bool{}
	err = store.ListVersions(ctx, prefix, func(v Version) error {
		switch {
		case match != nil && !match(v.Key):
		case v.Kind == DeleteMarker && len(markers) == batchSize:
			more = true
		case v.Kind == DeleteMarker:
			markers = append(markers, v)
		case len(batch) == batchSize:
			return fs.SkipAll
		default:
			batch, hasData[v.Key] = append(batch, v), true
		}
		return nil
	})
	if err != nil {
		return batch, true, IgnoreSkipAll(err)
	}
	return append(batch, slices.DeleteFunc(markers, func(v Version) bool { return hasData[v.Key] })...), more, nil
}

// CheckPurge tests whether Purge works in a bucket, by writing, deleting and purging one small object. It returns the
// failure, such as ErrDenied or ErrLocked.
func CheckPurge(ctx context.Context, bucket Bucket) error {
	const key = "probe/purge"
	err := putProbe(ctx, bucket, key, PutOptions{})
	if err = errors.Join(err, bucket.Delete(ctx, key)); err == nil {
		_, err = Purge(ctx, bucket, key, nil)
	}
	return err
}

// CopyKeeper describes where a store may keep data after Delete and Purge. Backends and Store implement it, as do the
// bucket wrappers that an erasure uses.
type CopyKeeper interface {
	KeptCopies(ctx context.Context) []string
}

// KeptCopies describes where a bucket's store may keep data after Delete and Purge.
func KeptCopies(ctx context.Context, bucket Bucket) []string {
	if keeper, ok := bucket.(CopyKeeper); ok {
		return keeper.KeptCopies(ctx)
	}
	return nil
}
