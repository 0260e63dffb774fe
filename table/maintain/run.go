package maintain

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/table/iceberg"
)

// RewriteFunc copies the rows of data files from one partition into new, uniquely named files with the table's current
// schema. It omits the rows deleted by deletes, which maps each data file's path to its position delete files. The
// files in data carry no statistics, except that Lower has an empty entry for each column that has bounds in any file
// selected by the run.
type RewriteFunc func(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile,
	deletes map[string][]iceberg.DataFile) ([]iceberg.DataFile, error)

// Options connect maintenance with the table's writer. Each function may be nil.
type Options struct {
	// Rewrite merges data files. If it is nil, no data files are rewritten.
	Rewrite RewriteFunc
	// Wrote reports whether firn wrote the data file with an object key. Other data files are not rewritten.
	Wrote func(key string) bool
	// Summary returns the summary entries to carry over into a maintenance snapshot, such as the export position.
	Summary func(*iceberg.Table) (map[string]string, error)
	// Needed returns the id of the oldest snapshot of main that must not expire, or 0.
	Needed func(*iceberg.Table) int64
	// FullRows is the row count at which Rewrite starts a new file; 0 means no limit. Files with a large share of that
	// count are not merged, because the result would be split again.
	FullRows int64
	// Orphans enables the deletion of uncommitted files left by crashed runs, which requires reading all manifests.
	Orphans bool
}

// Report counts what a run has done.
type Report struct {
	RewrittenFiles   int `json:"rewritten_files"` // data and delete files that were removed from the table
	WrittenFiles     int `json:"written_files"`   // the new files that replace the rewritten ones
	MergedManifests  int `json:"merged_manifests"`
	ExpiredSnapshots int `json:"expired_snapshots"`
	DeletedFiles     int `json:"deleted_files"` // files of all kinds that were deleted from storage
}

type run struct {
	Options
	catalog iceberg.Catalog
	table   *iceberg.Table // the last version seen
	report  Report
	// expiring returns the snapshots that are due to expire.
	expiring func(*iceberg.Table) ([]*iceberg.Snapshot, error)
}

// Run does the maintenance that is due, and commits nothing if none is. A failed step does not prevent the others, and
// leaves the table's rows as they are.
func Run(ctx context.Context, catalog iceberg.Catalog, options Options) (Report, error) {
	table, err := catalog.Load(ctx)
	if err != nil {
		return Report{}, err
	}
	r := &run{Options: options, catalog: catalog, table: table, expiring: options.tooOld}
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"rewrite files", r.compact}, {"merge manifests", r.mergeManifests}, {"expire snapshots", r.expire},
		{"delete orphan files", r.deleteOrphans},
	} {
		if stepErr := step.do(ctx); stepErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", step.name, stepErr))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return r.report, err
}

// update commits a change that leaves the rows as they are.
func (r *run) update(ctx context.Context, decide func(*iceberg.Table) (*iceberg.Change, error)) error {
	table, err := iceberg.Update(ctx, r.catalog, func(t *iceberg.Table) (*iceberg.Change, error) {
		change, err := decide(t)
		if change == nil || err != nil {
			return nil, err
		}
		change.Rewrite = true
		if r.Summary != nil {
			change.Summary, err = r.Summary(t)
		}
		return change, err
	})
	if err == nil {
		r.table = table
	}
	return err
}

func (r *run) mergeManifests(ctx context.Context) error {
	merged := 0
	decide := func(t *iceberg.Table) (*iceberg.Change, error) {
		list, err := t.Storage.Manifests(ctx, t.Current())
		paths := planManifests(t.Metadata, list)
		if paths == nil {
			return nil, err
		}
		merged = len(paths)
		return &iceberg.Change{MergeManifests: paths}, nil
	}
	if change, err := decide(r.table); change == nil {
		return err
	}
	if err := r.update(ctx, decide); err != nil {
		return err
	}
	r.report.MergedManifests = merged
	return nil
}
