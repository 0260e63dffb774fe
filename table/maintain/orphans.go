package maintain

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// deleteOrphans deletes the files of firn's commits and rewrites that never took effect.
func (r *run) deleteOrphans(ctx context.Context) error {
	t := r.table
	if !r.Orphans || sharesFiles(t.Metadata) {
		return nil
	}
	paths, err := t.Settled(ctx)
	if errors.Is(err, objectstore.ErrDenied) { // a catalog's credentials may not allow a listing
		return nil
	} else if len(paths) == 0 {
		return err
	}
	return r.deleteUnused(ctx, paths)
}

// deleteUnused deletes those of some files that no snapshot has. No commit may add them any more.
func (r *run) deleteUnused(ctx context.Context, paths []string) error {
	t := r.table
	used, err := reachOf(ctx, t, t.Snapshots, nil)
	if err != nil {
		return err
	}
	paths = slices.DeleteFunc(paths, func(path string) bool {
		path = iceberg.Canonical(path)
		return used.lists[path] || used.manifests[path].Path != "" || used.files[path]
	})
	if err := t.Storage.Delete(ctx, paths...); err != nil {
		return err
	}
	r.report.DeletedFiles += len(paths)
	return nil
}
