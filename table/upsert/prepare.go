package upsert

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/spill"
)

// Result is what a commit must change in the table.
type Result struct {
	Add, Remove []iceberg.DataFile
	Rows        int64 // the number of rows written, for changed keys or because of an ALTER TABLE
	Removed     int64 // old rows that were replaced or deleted
	// Undecided counts the rows that are kept although the topic no longer has their keys, because the log may have lost
	// their records.
	Undecided int64
	// Unchecked counts the new rows whose keys may have been deleted later in another partition, by a deletion that the
	// History has forgotten. It excludes the rows that are marked as uncertain.
	Unchecked int64
	// Outranked counts the keys whose new records have lost, by their timestamps, to rows that may be of an earlier topic.
	Outranked int64
	// Marked counts the values in new rows that got a firn.placeholder or firn.uncertain header, and the key fields
	// that may have been renamed. Cleared holds negative counts for such values that were removed or resolved.
	Marked, Cleared []columns.Misfit
	// Learnt is the updated History. It must be stored before the commit.
	Learnt History

	basis []string // the sorted paths of the existing data and delete files from which the result was computed
}

// attempt is the state of one Prepare call, which applies the changes to one snapshot of the table.
type attempt struct {
	*Changes
	Result
	table             *iceberg.Table
	files             []oldFile
	changed, needsRow filter
	candidates        *spill.Sorter // existing rows that the run may replace, sorted by key
	replaced          *spill.Sorter // the addresses (see addressBytes) of existing rows to remove
	donors            donors
	old               oldRow // the old row that was read last
	writer            *rowWriter
	deleteWriter      *rewrite.Writer
}

// Prepare writes the files that apply the changes to the table's current snapshot. After a failed commit, call it again
// with the reloaded table. It reuses its previous result unless another writer has changed the files that the changes
// may affect.
func (c *Changes) Prepare(ctx context.Context, table *iceberg.Table) (*Result, error) {
	c.settle()
	a := &attempt{Changes: c, table: table, Result: Result{Marked: c.rekeyed()}}
	if err := a.chooseFiles(ctx); err != nil {
		return nil, err
	}
	if c.prepared != nil && slices.Equal(c.prepared.basis, a.basis) {
		return c.prepared, nil
	}
	a.candidates, a.replaced = c.newSorter(2), c.newSorter(4)
	defer a.candidates.Close()
	defer a.replaced.Close()
	for i := range a.files {
		if !a.files[i].overlaps {
			continue
		}
		if err := a.collect(ctx, i); err != nil {
			return nil, err
		}
	}
	a.changed, a.needsRow = filter{}, filter{}
	if err := a.writeFiles(ctx); err != nil {
		return nil, err
	}
	c.prepared = new(a.Result)
	return c.prepared, nil
}

// settle updates the history from the run's records, and derives the truncations and alterations to apply. Call it
// after the last Add; repeated calls do nothing.
func (c *Changes) settle() {
	if !c.settled {
		c.settled = true
		c.settleNames()
		c.settleTruncations()
		c.settleAlterations()
		c.history.trimTables()
		c.history.trimMoves()
	}
}

// chooseFiles sets a.files to the data files that the changes may affect, and a.basis to their paths and those of their
// delete files.
func (a *attempt) chooseFiles(ctx context.Context) error {
	all, err := a.table.Files(ctx, a.table.Current())
	if err != nil {
		return err
	}
	deletes := iceberg.DeletesOf(all)
	for _, file := range all {
		switch file.Content {
		case iceberg.EqualityDeletes:
			return fmt.Errorf("another writer has added equality deletes, which firn cannot apply: compact the table with "+
				"that engine until %s is gone", file.Path)
		case iceberg.Data:
			a.files = append(a.files, oldFile{DataFile: file, deletes: deletes[file.Path]})
		}
	}
	if err := a.markOverlaps(ctx); err != nil {
		return err
	}
	a.files = slices.DeleteFunc(a.files, func(f oldFile) bool {
		return !f.overlaps && !a.revisesRows() && (!a.RewriteFiles || len(f.deletes) == 0)
	})
	for _, file := range a.files {
		a.basis = append(a.basis, file.Path)
		for _, d := range file.deletes {
			a.basis = append(a.basis, d.Path)
		}
	}
	slices.Sort(a.basis)
	return nil
}

// writeFiles writes the new rows, and removes the old ones.
func (a *attempt) writeFiles(ctx context.Context) (err error) {
	a.donors = donors{file: spill.File{FS: a.Files.FS, Dir: a.Files.Scratch}, byMove: map[int]donor{}}
	defer a.donors.file.Close()
	if err := a.findDonors(ctx); err != nil {
		return err
	}
	if a.writer, err = a.newRowWriter(); err != nil {
		return err
	}
	defer a.writer.Close()
	if err := a.merge(ctx); err != nil {
		return err
	}
	a.candidates.Close()
	if len(a.pending) == 0 { // no altered rows will follow, so finish now to free the writer's buffers for removeRows
		if a.Result.Add, err = a.writer.Finish(ctx); err != nil {
			return err
		}
		a.writer.sorted.Close()
	}
	if err := a.removeRows(ctx); err != nil {
		return err
	}
	revised, err := a.writer.Finish(ctx)
	a.Result.Add = append(a.Result.Add, revised...)
	return err
}

// removeRows removes the replaced and truncated rows from each file.
func (a *attempt) removeRows(ctx context.Context) error {
	replaced, err := a.replaced.Open(ctx)
	if err != nil {
		return err
	}
	if a.deleteWriter, err = a.Files.NewWriter(a.table.Storage, rewrite.DeleteColumns()); err != nil {
		return err
	}
	defer a.deleteWriter.Close()
	more := replaced.Next()
	for i := range a.files {
		var rows rewrite.Positions
		for ; more; more = replaced.Next() {
			file, row := parseAddress(replaced.Key)
			if file != i {
				break
			}
			rows.Add(row)
		}
		if err := a.removeFrom(ctx, &a.files[i], &rows); err != nil {
			return err
		}
	}
	return replaced.Err()
}

// removeFrom deletes rows from a data file. It drops the file if no rows remain. Otherwise it rewrites the file if
// RewriteFiles is set, or writes one delete file with both the old and the new deletions.
func (a *attempt) removeFrom(ctx context.Context, file *oldFile, rows *rewrite.Positions) error {
	convert := a.RewriteFiles && len(file.deletes) > 0
	if rows.Len() == 0 && !a.revisesRows() && !convert {
		return nil
	}
	deleted, err := rewrite.Deleted(ctx, a.table.Storage, &file.DataFile, file.deletes)
	if err != nil {
		return err
	}
	if a.revisesRows() || a.HasMarks {
		if err := a.revise(ctx, file, deleted, rows); err != nil {
			return err
		}
	}
	before := deleted.Len()
	for row := range file.Rows {
		if rows.Has(row) {
			deleted.Add(row)
		}
	}
	var added []iceberg.DataFile
	a.Removed += deleted.Len() - before
	switch {
	case deleted.Len() == file.Rows:
		a.Remove = append(a.Remove, file.DataFile)
	case deleted.Len() == before && (!convert || before == 0):
		return nil
	case a.RewriteFiles:
		a.Remove = append(a.Remove, file.DataFile)
		added, err = a.Files.Without(ctx, a.table, []iceberg.DataFile{file.DataFile},
			func(context.Context, *iceberg.DataFile) (*rewrite.Positions, error) { return deleted, nil })
	default:
		added, err = a.deleteWriter.WriteDeletes(ctx, &file.DataFile, deleted)
	}
	a.Result.Add = append(a.Result.Add, added...)
	for _, d := range file.deletes {
		if d.ReferencedDataFile != "" { // a delete file without this reference may apply to other data files too
			a.Remove = append(a.Remove, d)
		}
	}
	return err
}
