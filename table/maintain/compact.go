package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// errOvertaken says that another writer has changed the files of a rewrite. The next run plans again.
var errOvertaken = errors.New("another writer changed the files")

// rewrite is the replacement of some data files.
type rewrite struct {
	base    *iceberg.Table // of the plan, and then of the last attempt to commit
	inputs  map[string]bool
	deletes map[string][]iceberg.DataFile // as they were applied
	outputs []iceberg.DataFile
	removed int // by the last attempt
}

func (r *run) compact(ctx context.Context) error {
	t := r.table
	files, err := t.Files(ctx, t.Current())
	if err != nil {
		return err
	}
	writable := t.Writable(t.DefaultSpecID)
	groups := planRewrites(files, func(f *iceberg.DataFile) bool {
		key, err := t.Storage.Key(f.Path)
		return r.Rewrite != nil && err == nil && objectstore.CheckKey(key) == nil && f.Plain() &&
			f.SpecID == t.DefaultSpecID && writable
	})
	if len(groups) == 0 && len(danglingDeletes(t.Metadata, files)) == 0 {
		return nil
	}
	w := &rewrite{base: t, inputs: map[string]bool{}, deletes: iceberg.DeletesOf(files)}
	var failures error
	for _, group := range groups { // one unreadable file must not stop the other partitions
		if err := w.write(ctx, r.Rewrite, group); err != nil && failures == nil {
			failures = err
		}
	}
	err = r.update(ctx, func(t *iceberg.Table) (*iceberg.Change, error) { return w.change(ctx, t) })
	if err == nil {
		r.report.RewrittenFiles, r.report.WrittenFiles = w.removed, len(w.outputs)
	} else if !errors.Is(err, iceberg.ErrOutcomeUnknown) {
		discard(ctx, t, w.outputs)
	}
	if errors.Is(err, errOvertaken) {
		return failures
	}
	return errors.Join(failures, err)
}

// discard deletes files that no commit has. If that fails, they stay as orphans.
func discard(ctx context.Context, t *iceberg.Table, files []iceberg.DataFile) {
	var paths []string
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	_ = t.Storage.Delete(ctx, paths...)
}

func (w *rewrite) write(ctx context.Context, rewriteFiles RewriteFunc, group []iceberg.DataFile) error {
	outputs, err := rewriteFiles(ctx, w.base, group, w.deletes)
	if err != nil {
		return err
	}
	var least, most, rows int64
	for _, f := range group {
		least, most = least+f.Rows, most+f.Rows
		for _, d := range w.deletes[f.Path] { // they may repeat a position
			least -= d.Rows
		}
	}
	for i := range outputs {
		outputs[i].SetPartition(group[0].Partition())
		rows += outputs[i].Rows
	}
	if rows < least || rows > most {
		discard(ctx, w.base, outputs)
		return fmt.Errorf("rewriting %d files from %s on gave %d rows, but the manifests allow %d to %d", len(group),
			group[0].Path, rows, max(least, 0), most)
	}
	for _, f := range group {
		w.inputs[f.Path] = true
	}
	w.outputs = append(w.outputs, outputs...)
	return nil
}

// change returns the rewrite as a change of a version of the table, or nil if there is nothing left to do.
func (w *rewrite) change(ctx context.Context, t *iceberg.Table) (*iceberg.Change, error) {
	files, err := t.Files(ctx, t.Current())
	if err != nil {
		return nil, err
	}
	if len(w.outputs) > 0 && slices.ContainsFunc(files, func(f iceberg.DataFile) bool {
		return f.Path == w.outputs[0].Path
	}) {
		return nil, nil
	}
	change, deletes := &iceberg.Change{Add: w.outputs}, iceberg.DeletesOf(files)
	var rest []iceberg.DataFile
	for _, f := range files {
		switch {
		case !w.inputs[f.Path]:
			rest = append(rest, f)
		case samePaths(deletes[f.Path], w.deletes[f.Path]):
			change.Remove = append(change.Remove, f)
		}
	}
	if len(change.Remove) != len(w.inputs) || t.DefaultSpecID != w.base.DefaultSpecID || !w.onlyMovedForward(t) ||
		len(w.inputs) > 0 && hasEqualityDeletes(files) {
		return nil, errOvertaken
	}
	if change.Remove = append(change.Remove, danglingDeletes(t.Metadata, rest)...); len(change.Remove) == 0 {
		return nil, nil
	}
	w.base, w.removed = t, len(change.Remove)
	return change, nil
}

// onlyMovedForward reports whether all commits since the base are in main. Otherwise an earlier attempt may have been
// committed and rolled back, and expiry may delete its files at any time. An erasure may have deleted them as orphans.
func (w *rewrite) onlyMovedForward(t *iceberg.Table) bool {
	missing := t.LastSequenceNumber - w.base.LastSequenceNumber
	for s := range t.Ancestors() {
		if s.SequenceNumber <= w.base.LastSequenceNumber {
			break
		}
		missing--
	}
	return t.UUID == w.base.UUID && missing == 0 && t.Properties[propertyErasure] == w.base.Properties[propertyErasure]
}

func samePaths(a, b []iceberg.DataFile) bool {
	paths := func(files []iceberg.DataFile) (list []string) {
		for _, f := range files {
			list = append(list, f.Path)
		}
		slices.Sort(list)
		return list
	}
	return slices.Equal(paths(a), paths(b))
}
