package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// liveFiles are the files of a table's main branch.
type liveFiles struct {
	data     []iceberg.DataFile // the oldest first
	deletes  map[string][]iceberg.DataFile
	obstacle string // why firn cannot rewrite the files; empty if it can
}

func liveFilesOf(ctx context.Context, table *iceberg.Table) (liveFiles, error) {
	return liveFilesAfter(ctx, table, 0, anyFile)
}

func anyFile(*iceberg.DataFile) bool { return true }

// liveFilesAfter returns the data files that wanted accepts and whose sequence number is above after. If after is 0, it
// considers all files.
func liveFilesAfter(ctx context.Context, table *iceberg.Table, after int64, wanted func(*iceberg.DataFile) bool) (
	live liveFiles, _ error,
) {
	list, err := table.Storage.Manifests(ctx, table.Current())
	if err != nil {
		return live, err
	}
	list = iceberg.Where(list, func(m iceberg.Manifest) bool { return after == 0 || m.SequenceNumber > after })
	if _, err := datafile.Columns(table.Schema().Fields); err != nil {
		live.obstacle = err.Error()
	}
	var deletes []iceberg.DataFile
	err = table.Storage.EachFile(ctx, list, iceberg.Scan{Stats: true}, func(_ int, f iceberg.DataFile) error {
		if _, err := table.Storage.Key(f.Path); err != nil || !f.Plain() || !table.Writable(f.SpecID) ||
			f.Content == iceberg.EqualityDeletes {
			live.obstacle = "firn cannot rewrite " + f.Path + ", which another writer has added"
		}
		if f.Content != iceberg.Data {
			deletes = append(deletes, f)
		} else if (after == 0 || f.SequenceNumber > after) && wanted(&f) {
			live.data = append(live.data, f)
		}
		return nil
	})
	if err != nil {
		return live, err
	}
	slices.SortStableFunc(live.data, func(a, b iceberg.DataFile) int {
		return cmp.Compare(a.SequenceNumber, b.SequenceNumber)
	})
	live.deletes = iceberg.DeletesOf(append(deletes, live.data...))
	return live, nil
}

func (l liveFiles) where(wanted func(*iceberg.DataFile) bool) []iceberg.DataFile {
	return slices.DeleteFunc(slices.Clone(l.data), func(f iceberg.DataFile) bool { return !wanted(&f) })
}

// replacement describes a pending commit that replaces data files, or just corrects the misfit counts. It leaves the
// export position unchanged.
type replacement struct {
	table  *iceberg.Table // the loaded table, with the schema that the new files use
	live   liveFiles
	inputs []iceberg.DataFile
	// repair moves values out of the column "other" during the rewrite, and must already hold the misfit counts of the
	// files that are not rewritten. If it is nil, "other" is left unchanged.
	repair *rewrite.Repair
	change iceberg.Change
}

// replaceFiles writes and commits a replacement. The error is errStale if the table has changed meanwhile.
func (e *Export) replaceFiles(ctx context.Context, plan *Plan, r replacement) error {
	if r.live.obstacle != "" {
		return errors.New(r.live.obstacle)
	}
	return e.Work().Alone(ctx, e.Runner, e.IsDead, func() error {
		err := r.write(ctx, rewrite.Rewriter{
			FS: e.FS, Scratch: e.Scratch, Compression: plan.Layout.compressionIn(e.Table),
			Prefix: r.table.NamePrefix() + "retyped-", Repair: r.repair,
		})
		if err == nil {
			err = e.Table.commitReplacement(ctx, &r)
		}
		if err != nil && !errors.Is(err, iceberg.ErrOutcomeUnknown) {
			for _, f := range r.change.Add {
				_ = r.table.Storage.Delete(ctx, f.Path) // at worst it stays as an orphan
			}
		}
		return err
	})
}

func (r *replacement) write(ctx context.Context, rewriter rewrite.Rewriter) error {
	var order []iceberg.Partition
	groups := map[iceberg.Partition][]iceberg.DataFile{}
	for _, f := range r.inputs {
		if groups[f.Partition()] == nil {
			order = append(order, f.Partition())
		}
		groups[f.Partition()], r.change.Remove = append(groups[f.Partition()], f), append(r.change.Remove, f)
		for _, d := range r.live.deletes[f.Path] {
			if d.ReferencedDataFile != "" { // a delete file without this reference may apply to other data files too
				r.change.Remove = append(r.change.Remove, d)
			}
		}
	}
	for _, partition := range order {
		written, err := rewriter.Rewrite(ctx, r.table, groups[partition], r.live.deletes)
		if err != nil {
			return err
		}
		r.change.Add = append(r.change.Add, written...)
	}
	return nil
}

// keyReplacement is the snapshot summary key for the unique id of a replacement. It lets a retry recognize a commit
// that succeeded despite an error.
const keyReplacement = "firn.replacement"

func (t *Table) commitReplacement(ctx context.Context, r *replacement) error {
	base, change, id := t.loaded, &r.change, iceberg.NewUUID()
	summary, err := carriedPosition(base)
	if err != nil {
		return err
	}
	change.Summary = overlay(summary, map[string]string{keyReplacement: id})
	change.Rewrite = r.repair == nil || r.repair.Moved == 0
	if r.repair != nil {
		setMisfits(change, base, recounted(base, r.repair.Misfits))
	}
	table, err := iceberg.Update(ctx, t.Catalog, func(now *iceberg.Table) (*iceberg.Change, error) {
		if s := now.Current(); s != nil && s.Summary[keyReplacement] == id {
			return nil, nil
		}
		if now.UUID != base.UUID || now.LastSequenceNumber != base.LastSequenceNumber ||
			now.CurrentSchemaID != base.CurrentSchemaID || now.LastColumnID != base.LastColumnID ||
			len(now.Specs) != len(base.Specs) || !maps.Equal(now.Refs, base.Refs) ||
			// A changed property may signal an erasure, which deletes uncommitted files such as ours.
			!maps.Equal(now.Properties, base.Properties) {
			return nil, fmt.Errorf("%w: another writer has changed it during the rewrite", errStale)
		}
		return change, nil
	})
	if err == nil {
		t.loaded = table
	}
	return err
}

// recounted returns the table's misfit counts, with those for the column "other" replaced by values.
func recounted(table *iceberg.Table, values []columns.Misfit) []columns.Misfit {
	list := slices.DeleteFunc(MisfitsOf(table), isInOther)
	for _, m := range values {
		list = columns.AddMisfit(list, m)
	}
	return list
}

func isInOther(m columns.Misfit) bool { return m.Kind == "" }
