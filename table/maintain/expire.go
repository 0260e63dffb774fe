package maintain

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// noteKey names the snapshots of an expiry until their files are deleted, so the next one finishes it after a crash.
	noteKey = "_firn/expiring.json"
	// maxExpiredPerCommit bounds the size of a commit and the work after it.
	maxExpiredPerCommit = 1000
	// readers is the number of metadata files that are read at a time.
	readers = 32
)

type note struct {
	TableUUID string              `json:"table_uuid"`
	Snapshots []*iceberg.Snapshot `json:"snapshots"`
}

func (o Options) tooOld(t *iceberg.Table) ([]*iceberg.Snapshot, error) {
	var needed int64
	if o.Needed != nil {
		needed = o.Needed(t)
	}
	return planExpiry(t.Metadata, time.Now().UnixMilli(), needed)
}

func (r *run) planExpiry(t *iceberg.Table) ([]*iceberg.Snapshot, error) {
	expired, err := r.expiring(t)
	return expired[max(0, len(expired)-maxExpiredPerCommit):], err
}

func (r *run) expire(ctx context.Context) error {
	due, err := r.planExpiry(r.table)
	if err != nil || sharesFiles(r.table.Metadata) {
		return err
	}
	pending, err := readNote(ctx, r.table)
	if err != nil || len(due)+len(pending.gone(r.table)) == 0 {
		return err
	}
	table, err := iceberg.Transact(ctx, r.catalog, func(t *iceberg.Table) (*iceberg.Commit, error) {
		expired, err := r.planExpiry(t)
		if len(expired) == 0 || t.UUID != pending.TableUUID {
			return nil, err
		}
		commit := &iceberg.Commit{Requirements: t.Unchanged(slices.Collect(maps.Keys(t.Refs))...)}
		for _, s := range expired { // older catalogs take only one snapshot in an update
			commit.Updates = append(commit.Updates,
				iceberg.TableUpdate{Action: iceberg.RemoveSnapshots, SnapshotIDs: []int64{s.ID}})
		}
		// Those that are still listed were not expired by an earlier attempt.
		pending.Snapshots = append(pending.gone(t), expired...)
		data, err := json.Marshal(pending)
		if err != nil {
			return nil, err
		}
		return commit, t.Storage.Write(ctx, noteKey, data)
	})
	if err != nil {
		return err
	}
	r.table = table
	gone := pending.gone(table)
	r.report.ExpiredSnapshots = len(gone)
	if r.report.DeletedFiles, err = purge(ctx, table, gone); err != nil {
		return err
	}
	return table.Storage.Bucket.Delete(ctx, noteKey)
}

// readNote returns the note of an unfinished expiry, or an empty one. Losing a note only leaves files behind.
func readNote(ctx context.Context, t *iceberg.Table) (*note, error) {
	data, err := t.Storage.Read(ctx, noteKey)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return nil, err
	}
	var n note
	if json.Unmarshal(data, &n) != nil || n.TableUUID != t.UUID || slices.Contains(n.Snapshots, nil) {
		n = note{TableUUID: t.UUID}
	}
	return &n, nil
}

// gone returns the snapshots that a version of the table proves to have expired.
func (n *note) gone(t *iceberg.Table) []*iceberg.Snapshot {
	return slices.DeleteFunc(slices.Clone(n.Snapshots), func(s *iceberg.Snapshot) bool {
		return t.UUID != n.TableUUID || t.Snapshot(s.ID) != nil || s.SequenceNumber > t.LastSequenceNumber
	})
}

// reach is the files that some snapshots refer to, by their canonical paths.
type reach struct {
	mu        sync.Mutex // guards the fields below while they are filled
	lists     map[string]bool
	manifests map[string]iceberg.Manifest
	files     map[string]bool
}

// purge deletes the files that only the expired snapshots have, and returns their number.
func purge(ctx context.Context, t *iceberg.Table, expired []*iceberg.Snapshot) (int, error) {
	used, err := reachOf(ctx, t, witnesses(t.Metadata, expired), nil)
	if err != nil {
		return 0, err
	}
	unused, err := reachOf(ctx, t, expired, used)
	if err != nil {
		return 0, err
	}
	deleted := 0
	// What refers to a file is deleted after it, so that an interrupted purge can be repeated.
	for _, paths := range [][]string{
		slices.Sorted(maps.Keys(unused.files)), slices.Sorted(maps.Keys(unused.manifests)),
		slices.Sorted(maps.Keys(unused.lists)),
	} {
		if err := t.Storage.Delete(ctx, paths...); err != nil {
			return deleted, err
		}
		deleted += len(paths)
	}
	return deleted, nil
}

// reachOf reads what snapshots refer to. If except is not nil, they are expired: its files are left out, and missing
// ones are no error.
func reachOf(ctx context.Context, t *iceberg.Table, snapshots []*iceberg.Snapshot, except *reach) (*reach, error) {
	r := &reach{lists: map[string]bool{}, manifests: map[string]iceberg.Manifest{}, files: map[string]bool{}}
	check := func(err error) error { return err }
	if except == nil {
		except = &reach{}
	} else {
		check = ignoreMissing
	}
	var group errgroup.Group
	group.SetLimit(readers)
	for _, s := range snapshots {
		group.Go(func() error {
			list, err := t.Storage.Manifests(ctx, s)
			r.mu.Lock()
			defer r.mu.Unlock()
			if path := iceberg.Canonical(s.ManifestList); !except.lists[path] {
				r.lists[path] = true
			}
			for _, m := range list {
				if path := iceberg.Canonical(m.Path); except.manifests[path].Path == "" {
					r.manifests[path] = m
				}
			}
			return check(err)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for _, m := range r.manifests {
		group.Go(func() error {
			files, err := t.Storage.FilesOf(ctx, m)
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, f := range files {
				if path := iceberg.Canonical(f.Path); !except.files[path] {
					r.files[path] = true
				}
			}
			return check(err)
		})
	}
	return r, group.Wait()
}

func ignoreMissing(err error) error {
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, iceberg.ErrOutside) {
		return nil
	}
	return err
}
