package maintain

import (
	"context"
	"errors"

	"github.com/firnlog/firn/tiering/objectstore"
)

// maxOrphans limits the orphan files that one run deletes, to bound its memory. A later run finds the rest.
const maxOrphans = 100_000

// deleteOrphans deletes the files of firn's commits and rewrites that never took effect.
func (r *run) deleteOrphans(ctx context.Context) error {
	t := r.table
	if !r.Orphans || t.SharesFiles() {
		return nil
	}
	used, err := usedPaths(ctx, t)
	if err != nil {
		return err
	}
	var orphans []string
	err = t.Settled(ctx, func(path string) {
		if len(orphans) < maxOrphans && !used.has(path) {
			orphans = append(orphans, path)
		}
	})
	if errors.Is(err, objectstore.ErrDenied) { // a catalog's credentials may not allow a listing
		return nil
	} else if err != nil {
		return err
	}
	if err := t.Storage.Delete(ctx, orphans...); err != nil {
		return err
	}
	r.report.DeletedFiles += len(orphans)
	return nil
}
