package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// errOvertaken means that a concurrent change to the table has invalidated a rewrite. The next run plans it again.
var errOvertaken = errors.New("another writer changed the files")

// rewrite tracks the replacement of data files (inputs) by new ones (outputs), across commit attempts.
type rewrite struct {
	base    *iceberg.Table // the table as of the last commit attempt, or initially as of planning
	inputs  map[string]bool
	deletes map[string][]iceberg.DataFile // the delete files that were applied, by data file path
	outputs []iceberg.DataFile
	removed int // the number of files that the last commit attempt removed
}

// compact merges small files and rewrites files with many deleted rows. In a large table it considers only recent
// manifests, unless a full scan is due (see planInterval).
func (r *run) compact(ctx context.Context) error {
	list, err := r.table.Storage.Manifests(ctx, r.table.Current())
	if err != nil {
		return err
	}
	planned, err := readPlanned(ctx, r.table, list)
	if err != nil {
		return err
	}
	usable := r.usable()
	s, err := selectFiles(ctx, r.table, list, planned.SequenceNumber, census{usable: usable, fullRows: r.FullRows})
	if err != nil {
		return err
	}
	if len(s.chosen) > 0 {
		err = r.rewriteSelected(ctx, s, usable)
	}
	// After a partial scan, record the recent files as scanned only once they are numerous. Until then they remain merge
	// candidates for the next run.
	if planned.SequenceNumber > 0 {
		list = s.data
	}
	if backlog := s.incomplete && r.report.RewrittenFiles > 0; backlog || !isLarge(list) {
		return err
	}
	return errors.Join(err, planned.advance(ctx, r.table, err == nil && len(s.chosen) == 0))
}

// usable returns a function that reports whether a file can be rewritten.
func (r *run) usable() func(*iceberg.DataFile) bool {
	t := r.table
	writable := r.Rewrite != nil && t.Writable(t.DefaultSpecID)
	return func(f *iceberg.DataFile) bool {
		key, err := t.Storage.Key(f.Path)
		if f.Content == iceberg.Data && r.Wrote != nil && !r.Wrote(key) {
			return false
		}
		return writable && err == nil && objectstore.CheckKey(key) == nil && f.Plain() && f.SpecID == t.DefaultSpecID
	}
}

func (r *run) rewriteSelected(ctx context.Context, s *selection, usable func(*iceberg.DataFile) bool) error {
	t := r.table
	files, err := s.files(ctx, t, iceberg.Scan{Stats: true})
	if err != nil {
		return err
	}
	groups := planRewrites(files, usable)
	if len(groups) == 0 && len(s.dangling(t.Metadata, files)) == 0 {
		return nil
	}
	w := &rewrite{base: t, inputs: map[string]bool{}, deletes: iceberg.DeletesOf(files)}
	var failures error
	for _, group := range groups { // one unreadable file must not stop the other partitions
		if err := w.write(ctx, r.Rewrite, group); err != nil && failures == nil {
			failures = err
		}
	}
	err = r.update(ctx, func(t *iceberg.Table) (*iceberg.Change, error) { return s.change(ctx, t, w) })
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

// discard deletes files that were never committed. On failure, they remain as orphans.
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
		for _, d := range w.deletes[f.Path] { // only a lower bound, because several delete files may list the same row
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

// change returns the Change that applies the rewrite to t, or nil if there is nothing left to do. It fails with
// errOvertaken if a concurrent change has invalidated the rewrite. files must include the rewrite's inputs and outputs
// that are live in t, and all delete files that apply to them.
func (w *rewrite) change(t *iceberg.Table, files []iceberg.DataFile,
	dangling func(*iceberg.Metadata, []iceberg.DataFile) []iceberg.DataFile,
) (*iceberg.Change, error) {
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
	if change.Remove = append(change.Remove, dangling(t.Metadata, rest)...); len(change.Remove) == 0 {
		return nil, nil
	}
	w.base, w.removed = t, len(change.Remove)
	return change, nil
}

// onlyMovedForward reports whether every snapshot since w.base is on the main branch of t, and no erasure has
// intervened. Otherwise the outputs are unsafe to commit: an earlier attempt may have been committed and rolled back,
// so that expiry can delete them at any time, or the erasure may have deleted them as orphans.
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
