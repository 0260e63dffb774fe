package objectstore

import (
	"context"
	"errors"
	"path"
)

// OpenAsGuest makes the store that a URL names for somebody who writes into a folder that other programs read. The
// probe stays in the subfolder own, where its leftovers disturb no reader. Unlike Open it fails if the store is away.
func OpenAsGuest(ctx context.Context, text, own string, deps Dependencies) (*Store, error) {
	store, err := open(ctx, text, deps, NewDirectory)
	if err != nil {
		return nil, err
	}
	store.rights = "list the bucket and read, write and delete its objects"
	if store.s3 == nil {
		store.probed.Store(true)
		return store, nil
	}
	store.guest = true
	bucket, folder := store.Bucket, store.folder
	store.Bucket, store.folder = NewPrefixed(bucket, own), path.Join(folder, own)
	if err := store.Probe(ctx); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	store.Bucket, store.folder = bucket, folder
	return store, nil
}

// OpenUnprobed opens a store without sending it a request. It is for credentials that may not allow what the probe
// does, such as listing the bucket.
func OpenUnprobed(ctx context.Context, text string, deps Dependencies) (*Store, error) {
	store, err := open(ctx, text, deps, NewDirectory)
	if err != nil {
		return nil, err
	}
	store.probed.Store(true)
	return store, nil
}

// CreatesAtomically reports whether PutIfAbsent is safe against concurrent writers, as far as the probe has found.
func (s *Store) CreatesAtomically() bool { return s.s3 == nil || s.s3.conditional.Load() }
