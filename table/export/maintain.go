package export

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/maintain"
	"github.com/firnlog/firn/table/parquetfile"
	"github.com/firnlog/firn/table/rewrite"
)

// ErrMaintenance means that the table maintenance or misfit repair at the end of a run failed. The run's rows, if any,
// are committed.
var ErrMaintenance = errors.New("no rows are missing, but the table's maintenance failed")

// idleInterval is the minimum time between maintenance passes, such as snapshot expiry, while there are no new records.
// It is also the delay before a postponed repair is retried.
const idleInterval = time.Hour

// ownDataFile matches the keys of firn's data files. Their names start with a plan's id or a table's NamePrefix, or in
// the tables of early releases with "merged".
var ownDataFile = regexp.MustCompile(`^data/([0-9a-f]{32}|firn|merged)-`)

// maintainIdle maintains the table after a run that committed nothing, at most once per idleInterval.
func (e *Export) maintainIdle(ctx context.Context, layout Layout) error {
	if t := e.Table; t.loaded == nil || !IsOwn(t.loaded) || time.Since(t.maintained) < idleInterval {
		return nil
	}
	e.Table.sweep(ctx, &Plan{})
	// Expire nothing: the export position may have to be derived from rolled-back snapshots.
	if oldestNeeded(e.Table.loaded) == 0 {
		e.Table.maintained = time.Now()
		return nil
	}
	return e.Maintain(ctx, layout)
}

// makeRoom expires snapshots before a run's first commit if the table's metadata is close to its catalog's limit.
// Maintenance normally prevents that, but it follows a commit, which the catalog may no longer accept.
func (t *Table) makeRoom(ctx context.Context, requested Layout) (err error) {
	if t == nil || t.loaded == nil || t.loaded.MaxMetadataBytes == 0 || oldestNeeded(t.loaded) == 0 ||
		requested.or(layoutOf(t.loaded)).Maintain == "false" {
		return nil
	}
	if t.loaded, err = maintain.MakeRoom(ctx, t.Catalog, t.loaded, maintain.Options{Needed: oldestNeeded}); err != nil {
		return fmt.Errorf("expire snapshots to keep the table's metadata under the catalog's limit: %w", err)
	}
	return nil
}

// startsDay reports whether the current snapshot was committed on a different UTC day than its parent. If so,
// maintenance looks for orphan files. It returns false if the parent is missing.
func startsDay(table *iceberg.Table) bool {
	const dayMs = 24 * 60 * 60 * 1000
	s := table.Current()
	return s != nil && table.Parent(s) != nil && table.Parent(s).TimestampMs/dayMs != s.TimestampMs/dayMs
}

// Maintain merges an Iceberg table's small files and manifests and expires its snapshots. It does nothing if the
// catalog service maintains the table or the layout disables maintenance.
func (e *Export) Maintain(ctx context.Context, layout Layout) error {
	if e.Table == nil {
		return nil
	}
	e.Table.maintained = time.Now()
	if e.Table.SelfMaintained || layout.Maintain == "false" {
		return nil
	}
	if t := e.Table.loaded; t != nil { // a catalog may have taken over the table during the run
		if err := t.CheckNotRegistered(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrMaintenance, err)
		}
	}
	merge := func(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile,
		deletes map[string][]iceberg.DataFile,
	) ([]iceberg.DataFile, error) {
		return rewrite.Rewriter{
			FS: e.FS, Scratch: e.Scratch, Compression: layout.compressionIn(e.Table), Prefix: table.NamePrefix() + "merged-",
		}.Rewrite(ctx, table, data, deletes)
	}
	report, err := maintain.Run(ctx, e.Table.Catalog, maintain.Options{
		Rewrite: merge, Wrote: ownDataFile.MatchString, Summary: carriedPosition, Needed: oldestNeeded,
		Orphans: e.Table.newDay, FullRows: parquetfile.MaxRows(leavesOf(e.Table.fields())),
	})
	e.Table.newDay = false
	if report != (maintain.Report{}) {
		// Reload, because the cached metadata may refer to files that maintenance deleted.
		if table, err := e.Table.Catalog.Load(ctx); err == nil {
			e.Table.loaded = table
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMaintenance, err)
	}
	e.warnOfGrowth()
	return nil
}

// warnOfGrowth warns once each time that the snapshots which wait for another engine's begin to exceed their limits.
func (e *Export) warnOfGrowth() {
	if e.Table.loaded == nil {
		return
	}
	growth := maintain.CheckGrowth(e.Table.loaded)
	if growth != nil && !e.Table.growing {
		e.warn("%s", growth)
	}
	e.Table.growing = growth != nil
}

func leavesOf(fields []iceberg.Field) (count int) {
	for _, f := range fields {
		count += max(leavesOf(f.Children), 1)
	}
	return count
}

// carriedPosition returns the summary entries that carry the table's export position and misfit counts over to a new
// snapshot unchanged.
func carriedPosition(table *iceberg.Table) (map[string]string, error) {
	p, _, err := positionOf(table)
	if err != nil || p.plan == "" {
		return nil, err
	}
	return carryMisfits(p.summary(table, nil), table), nil
}

// oldestNeeded returns the id of the oldest snapshot that expiry must keep: the most recent one on the main branch
// whose summary holds the export position of all partitions. It returns 0 if there is none.
func oldestNeeded(table *iceberg.Table) int64 {
	for s := range table.Ancestors() {
		if s.Summary[keyPlan] != "" && s.Summary[keyPartial] == "" {
			return s.ID
		}
	}
	return 0
}
