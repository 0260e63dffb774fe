package manifest

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Unlisted is an object that a manifest does not list.
type Unlisted struct {
	Key segment.Key
	// Kept is true for the original of a placeholder, which may hold the only copy of some records.
	Kept bool
}

// IsUnreadable reports whether err means that a sealed object is damaged or archived.
func IsUnreadable(err error) bool { return IsDamaged(err) || errors.Is(err, objectstore.ErrArchived) }

// Unreferenced returns, in order, the keys that no item in the offsets [from, to) lists. If a sealed object there is
// unreadable, it leaves out the keys that this object may list, and returns the others with an error for which
// IsUnreadable is true. After any other error it returns no keys.
//
// The order of the reads matters. The caller first lists the bucket, then catches up with the metadata, then reads the
// reserved upload ids, and gets the tree last. A concurrent upload is then seen as either reserved or committed.
//
// An unlisted object is not always garbage: after a disk snapshot or an adoption, it may be the only copy of its
// records. Each caller has its own reason to delete one.
func (t *Tree) Unreferenced(ctx context.Context, keys []segment.Key, from, to int64) (
	unlisted []Unlisted, unreadable error,
) {
	if len(keys) == 0 {
		return nil, nil
	}
	open, originals := map[segment.Key]bool{}, map[kafka.UUID]bool{}
	for _, key := range keys {
		open[key], originals[key.UploadID] = true, false
	}
	var unknown []command.Summary
	for item, err := range t.Scan(ctx, from, to) {
		if err != nil && !IsUnreadable(err) {
			return nil, err
		}
		if err != nil {
			unknown, unreadable = append(unknown, item.Summary()), cmp.Or(unreadable, err)
			continue
		}
		key := t.Key(item)
		delete(open, key)
		if _, wanted := originals[command.Complement(key.UploadID)]; wanted {
			originals[command.Complement(key.UploadID)] = true
		}
	}
	for _, key := range keys {
		if open[key] && !slices.ContainsFunc(unknown, func(s command.Summary) bool {
			return s.BaseOffset < key.EndOffset && key.BaseOffset < s.EndOffset
		}) {
			unlisted = append(unlisted, Unlisted{Key: key, Kept: originals[key.UploadID]})
		}
	}
	return unlisted, unreadable
}

// Span returns the smallest offset range that covers all keys.
func Span(keys []segment.Key) (from, to int64) {
	for i, key := range keys {
		if i == 0 || key.BaseOffset < from {
			from = key.BaseOffset
		}
		to = max(to, key.EndOffset)
	}
	return from, to
}
