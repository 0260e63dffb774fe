package maintain

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// propertyErasure is the table property that holds the erasureState of the most recent erasure, as JSON.
	propertyErasure = "firn.erasure"
	// erasureCommitBytes is the total size of rewritten files at which an erasure commits. It bounds the work lost in a
	// crash.
	erasureCommitBytes = 1 << 30
	// filteredFiles and filteredBytes limit the number and total size of the files that are filtered concurrently. A file
	// above filteredBytes is filtered alone, because each rewrite holds a decompressed row group in memory.
	filteredFiles = 16
	filteredBytes = 8 << 20
)

// Erasure tells Erase which rows to remove from a table and from its history.
type Erasure struct {
	ID string
	// OtherRows is the number of rows outside the data files, such as dead letters, that the caller removes afterwards. It
	// is included in the total that Erase returns, once for all attempts with the same ID.
	OtherRows int64
	// Filter returns how many rows of a data file are to be erased, including rows that the given delete files already
	// hide. If there are any, it writes the remaining live rows to new files and returns them as rest. It is called
	// concurrently.
	Filter func(ctx context.Context, table *iceberg.Table, file iceberg.DataFile, deletes []iceberg.DataFile) (
		erased int64, rest []iceberg.DataFile, err error)
	// Abandon returns the paths of all files that may be orphans. It must ensure that no writer other than maintenance
	// adds one of them after the table's next commit.
	Abandon func(ctx context.Context) ([]string, error)
	// Summary returns the summary entries for each snapshot of the erasure. They must be complete by themselves, because
	// the snapshot's ancestors will be expired.
	Summary func(*iceberg.Table) (map[string]string, error)
	// Amend may add to the summary and the properties of each change. It may be nil.
	Amend func(*iceberg.Change, *iceberg.Table)
}

type erasureState struct {
	ID string `json:"id"`
	// Attempt is unique to each call of Erase, so that the table property changes even when an erasure is repeated.
	// Concurrent rewrites give up when they see that change.
	Attempt string `json:"attempt"`
	Rows    int64  `json:"rows"`
	Done    bool   `json:"done,omitempty"`
}

type eraser struct {
	Erasure
	catalog iceberg.Catalog
	table   *iceberg.Table // the last version seen
	attempt string
	clean   map[string]bool // the paths of data files without a row to erase
}

// Erase rewrites the files that contain rows to erase, expires all earlier snapshots, and deletes their files and any
// orphans. It returns the total number of rows removed by all attempts with the same erasure.ID. The caller must ensure
// that no writer adds such rows again.
func Erase(ctx context.Context, catalog iceberg.Catalog, erasure Erasure) (rows int64, err error) {
	e := &eraser{Erasure: erasure, catalog: catalog, attempt: iceberg.NewUUID(), clean: map[string]bool{}}
	if e.table, err = catalog.Load(ctx); err != nil {
		return 0, err
	}
	if state := e.state(e.table); state.Done {
		return state.Rows, nil
	}
	if err := checkErasable(e.table); err != nil {
		return 0, err
	}
	if err := checkDeletable(ctx, e.table); err != nil {
		return 0, err
	}
	orphans, err := e.Abandon(ctx)
	if err != nil {
		return 0, err
	}
	for sealed := false; !sealed; {
		if err := e.removeRows(ctx); err != nil {
			return 0, fmt.Errorf("rewrite files: %w", err)
		}
		// List the orphans again: expiry misses the manifests of the commits above if the catalog lists only the current
		// snapshot, as Nessie does.
		more, err := e.Abandon(ctx)
		if err != nil {
			return 0, err
		}
		orphans = slices.Compact(slices.Sorted(slices.Values(append(orphans, more...))))
		if sealed, err = e.seal(ctx); err != nil {
			return 0, fmt.Errorf("rewrite manifests: %w", err)
		}
	}
	if err := e.forget(ctx, orphans); err != nil {
		return 0, fmt.Errorf("expire snapshots: %w", err)
	}
	state := e.state(e.table)
	state.Done = true
	_, err = iceberg.Transact(ctx, catalog, func(t *iceberg.Table) (*iceberg.Commit, error) {
		done := iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: state.property()}
		return &iceberg.Commit{Requirements: t.Unchanged(), Updates: []iceberg.TableUpdate{done}}, nil
	})
	return state.Rows, err
}

func checkErasable(t *iceberg.Table) error {
	// Nessie reports gc.enabled=false by default, and does not show its branches and tags in the table's metadata.
	if t.SharesFiles() && t.Properties["nessie.commit.id"] != "" {
		return errors.New("Nessie protects the table's files: set its property gc.enabled=true until the erasure is " +
			"done. The table then becomes unreadable in Nessie's other branches, tags and earlier commits. If other " +
			"engines have written to it, also run Nessie's garbage collector")
	}
	if t.SharesFiles() {
		return errors.New("the table's property gc.enabled is false, so its files must not be deleted: set it to true " +
			"if no other table uses them")
	}
	for _, name := range slices.Sorted(maps.Keys(t.Refs)) {
		if name != iceberg.Main {
			return fmt.Errorf("the table's %s %.100q keeps old rows: drop it", t.Refs[name].Type, name)
		}
	}
	return nil
}

// checkDeletable fails if any snapshot refers to a file that firn cannot delete, such as one outside the table's
// location.
func checkDeletable(ctx context.Context, t *iceberg.Table) error {
	check := func(path string) error {
		key, err := t.Storage.Key(path)
		if err == nil {
			err = objectstore.CheckKey(key)
		}
		if err != nil {
			return fmt.Errorf("firn cannot delete a file of the table: %w. With another engine, rewrite such files into "+
				"the table's location and expire their snapshots. Then delete their object versions", err)
		}
		return nil
	}
	all, err := reachOf(ctx, t, t.Snapshots, iceberg.Scan{SkipMissing: true}, pathSet{})
	if err != nil {
		return err
	}
	if err := all.eachFile(ctx, check); err != nil {
		return err
	}
	for _, path := range slices.Concat(all.manifestPaths(), all.lists) {
		if err := check(path); err != nil {
			return err
		}
	}
	return nil
}

// state returns this erasure's progress as recorded in t, or its initial state if t has none, with Attempt set to the
// current attempt.
func (e *eraser) state(t *iceberg.Table) (state erasureState) {
	if json.Unmarshal([]byte(t.Properties[propertyErasure]), &state) != nil || state.ID != e.ID {
		state = erasureState{ID: e.ID, Rows: e.OtherRows}
	}
	state.Attempt = e.attempt
	return state
}

func (s erasureState) property() map[string]string {
	text, _ := json.Marshal(s) // it cannot fail
	return map[string]string{propertyErasure: string(text)}
}

// update commits the change that decide returns, and adds rows to the erased row count in the table's erasureState.
func (e *eraser) update(ctx context.Context, rows int64, decide func(*iceberg.Table) (*iceberg.Change, error)) (
	err error,
) {
	e.table, err = iceberg.Update(ctx, e.catalog, func(t *iceberg.Table) (*iceberg.Change, error) {
		change, err := decide(t)
		if change == nil || err != nil {
			return nil, err
		}
		state := e.state(t)
		state.Rows += rows
		change.Properties = state.property()
		if change.Summary, err = e.Summary(t); err == nil && e.Amend != nil {
			e.Amend(change, t)
		}
		return change, err
	})
	return err
}

func (e *eraser) isUnchecked(f iceberg.DataFile) bool {
	return f.Content != iceberg.PositionDeletes && !e.clean[f.Path]
}

// removeRows filters unchecked data files, and replaces those that contain rows to erase in one commit. It stops after
// rewriting about erasureCommitBytes.
func (e *eraser) removeRows(ctx context.Context) error {
	t := e.table
	files, err := t.Files(ctx, t.Current())
	if err != nil {
		return err
	}
	if hasEqualityDeletes(files) {
		return errors.New("another writer has added equality deletes: compact the table with that engine")
	}
	w := &rewrite{base: t, inputs: map[string]bool{}, deletes: iceberg.DeletesOf(files)}
	unchecked := slices.DeleteFunc(files, func(f iceberg.DataFile) bool { return !e.isUnchecked(f) })
	rows, err := e.filterSome(ctx, w, unchecked)
	if err != nil {
		discard(ctx, t, w.outputs)
		return err
	}
	for _, f := range w.outputs {
		e.clean[f.Path] = true
	}
	return e.update(ctx, rows, func(t *iceberg.Table) (*iceberg.Change, error) {
		files, err := t.Files(ctx, t.Current())
		if err != nil {
			return nil, err
		}
		return w.change(t, files, danglingDeletes)
	})
}

// filterSome runs Filter on files and adds those with rows to erase to w, until they total erasureCommitBytes. It waits
// for every Filter call that it has started, so that w.outputs is complete even after a failure.
func (e *eraser) filterSome(ctx context.Context, w *rewrite, files []iceberg.DataFile) (rows int64, failure error) {
	type filtered struct {
		file   iceberg.DataFile
		erased int64
		rest   []iceberg.DataFile
	}
	var bytes int64
	some := func(yield func(iceberg.DataFile, error) bool) {
		for _, f := range files {
			if failure != nil || bytes >= erasureCommitBytes || !yield(f, nil) {
				return
			}
		}
	}
	window := limit.Window[iceberg.DataFile]{
		Items: filteredFiles, Bytes: filteredBytes, Size: func(f iceberg.DataFile) int64 { return f.Size },
	}
	filter := func(ctx context.Context, f iceberg.DataFile) (filtered, error) {
		erased, rest, err := e.Filter(ctx, w.base, f, w.deletes[f.Path])
		return filtered{f, erased, rest}, err
	}
	for r, err := range limit.Ordered(ctx, window, some, filter) {
		w.outputs = append(w.outputs, r.rest...)
		if r.erased > 0 && !w.base.Writable(r.file.SpecID) {
			err = fmt.Errorf("%s has a partitioning that firn cannot write: rewrite it with the engine that added it",
				r.file.Path)
		}
		if failure = cmp.Or(failure, err); failure != nil {
			continue
		}
		e.clean[r.file.Path] = r.erased == 0
		if r.erased > 0 {
			w.inputs[r.file.Path], rows, bytes = true, rows+r.erased, bytes+r.file.Size
		}
	}
	return rows, failure
}

// seal commits a snapshot without the manifest entries of removed files, whose column bounds may contain erased values.
// It returns false, and commits nothing, if a live data file has not been checked for rows to erase yet.
func (e *eraser) seal(ctx context.Context) (sealed bool, err error) {
	err = e.update(ctx, 0, func(t *iceberg.Table) (*iceberg.Change, error) {
		files, err := t.Files(ctx, t.Current())
		if sealed = !slices.ContainsFunc(files, e.isUnchecked); err != nil || !sealed {
			return nil, err
		}
		change := &iceberg.Change{Rewrite: true}
		list, err := t.Storage.Manifests(ctx, t.Current())
		for _, m := range list {
			if m.DeletedFiles > 0 {
				change.MergeManifests = append(change.MergeManifests, m.Path)
			}
		}
		return change, err
	})
	return sealed, err
}

// forget expires every snapshot except the one that seal committed and its descendants on the main branch. It then
// deletes the expired snapshots' files and the orphans, unless a remaining snapshot uses them.
func (e *eraser) forget(ctx context.Context, orphans []string) error {
	sealed := e.table.Current()
	r := &run{catalog: e.catalog, table: e.table, expiring: func(t *iceberg.Table) ([]*iceberg.Snapshot, error) {
		if err := checkErasable(t); err != nil {
			return nil, err
		}
		kept := map[int64]bool{}
		for s := range t.Ancestors() {
			kept[s.ID] = true
			if s.ID == sealed.ID {
				return slices.DeleteFunc(slices.Clone(t.Snapshots), func(s *iceberg.Snapshot) bool { return kept[s.ID] }), nil
			}
		}
		return nil, errors.New("the table was rolled back during the erasure")
	}}
	for range len(e.table.Snapshots)/maxExpiredPerCommit + 1 {
		if err := r.expire(ctx); err != nil {
			return err
		}
	}
	if left, err := r.expiring(r.table); err != nil || len(left) > 0 {
		return errors.Join(errors.New("the table still has older snapshots"), err)
	}
	used, err := usedPaths(ctx, r.table)
	if err != nil {
		return err
	}
	return r.table.Storage.Delete(ctx, slices.DeleteFunc(orphans, used.has)...)
}
