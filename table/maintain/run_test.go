package maintain

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
)

func TestSmallFilesAreMergedWithinTheirDay(t *testing.T) {
	w := newWorld(t, nil)
	for range 7 {
		w.add(1, 4)
		w.add(2, 4)
	}
	before := w.load().MetadataLocation
	w.expect(w.maintain(), Report{})
	w.expect(w.load().MetadataLocation, before)
	w.deleteRows(w.add(2, 4), 0)
	w.check()
	w.expect(must(Run(t.Context(), w.catalog, Options{
		Rewrite: rewriteRows, Summary: func(*iceberg.Table) (map[string]string, error) { return map[string]string{"a": "b"}, nil },
	})), Report{RewrittenFiles: 9, WrittenFiles: 1})
	w.checkNoOrphans()
	files, summary := w.files(), w.load().Current().Summary
	w.expect([]any{len(files), files[0].Rows, files[0].Values.Split()[0].Number, summary["operation"], summary["a"]}, []any{8, 31, 2, "replace", "b"})
}

func TestFilesWithManyDeletedRowsAreRewritten(t *testing.T) {
	w := newWorld(t, nil)
	w.deleteRows(w.add(1, 10), 0, 1)
	w.deleteRows(w.add(1, 10), 0, 1, 2)
	w.deleteRows(w.add(1, 1), 0)
	w.deleteRows(iceberg.DataFile{Path: "s3://lake/t/data/rewritten-by-another", Values: iceberg.DayTuple(nil)}, 0)
	w.check()
	w.expect(w.maintain(), Report{RewrittenFiles: 5, WrittenFiles: 1})
	w.checkNoOrphans()
	w.expect(len(w.files()), 3)
}

func TestARewriteYieldsToOtherWriters(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*world, iceberg.DataFile)
		written   int
	}{
		"append":      {func(w *world, _ iceberg.DataFile) { w.add(1, 1) }, 1},
		"deleted row": {func(w *world, f iceberg.DataFile) { w.deleteRows(f, 0) }, 0},
		"rewrite":     {func(w *world, _ iceberg.DataFile) { w.maintain() }, 0},
		"rollback": {func(w *world, _ iceberg.DataFile) {
			w.setRef(iceberg.Main, iceberg.Branch, *w.load().Current().ParentID)
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, nil)
			for range mergeCount {
				w.add(1, 10)
			}
			report := must(Run(t.Context(), w.catalog, Options{Rewrite: func(ctx context.Context, table *iceberg.Table,
				data []iceberg.DataFile, deletes map[string][]iceberg.DataFile,
			) ([]iceberg.DataFile, error) {
				test.meanwhile(w, data[0])
				w.check()
				return rewriteRows(ctx, table, data, deletes)
			}}))
			w.checkNoOrphans()
			w.expect(report.WrittenFiles, test.written)
		})
	}
}

func TestARewriteThatLosesRowsIsNotCommitted(t *testing.T) {
	w := newWorld(t, nil)
	for range mergeCount {
		w.add(1, 10)
	}
	_, err := Run(t.Context(), w.catalog, Options{Rewrite: func(ctx context.Context, table *iceberg.Table,
		data []iceberg.DataFile, deletes map[string][]iceberg.DataFile,
	) ([]iceberg.DataFile, error) {
		return rewriteRows(ctx, table, data[1:], deletes)
	}})
	w.expect(err != nil && strings.Contains(err.Error(), "gave 70 rows"), true)
	w.checkNoOrphans()
	w.expect(len(w.files()), mergeCount)
}

// lateCatalog fails every commit, and keeps the first one so that a test can apply it later.
type lateCatalog struct {
	iceberg.Catalog
	apply func()
}

func (c *lateCatalog) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	if c.apply == nil {
		c.apply = func() { must(c.Catalog.Commit(ctx, base, commit)) }
	}
	return nil, errors.New("gateway timeout")
}

func TestNothingIsDeletedWhileAnOutcomeIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		for range mergeCount {
			w.add(1, 1)
		}
		for range 2 { // a rewrite, then an expiry
			w.check()
			late := &lateCatalog{Catalog: w.catalog}
			if _, err := Run(t.Context(), late, Options{Rewrite: rewriteRows}); err == nil {
				t.Fatal("no error")
			}
			w.check()
			late.apply()
			w.check()
			w.expect(len(w.files()), 1)
			time.Sleep(2 * defaultMaxAge)
		}
		w.expect(len(w.load().Snapshots), 1)
	})
}

// cherryPick adds a file of any listed snapshot to main again, as only other writers do.
func (w *world) cherryPick(from *iceberg.Snapshot) {
	live := w.files()
	for _, f := range must(w.load().Files(w.Context(), from)) {
		if f.Content == iceberg.Data && !slices.ContainsFunc(live, func(l iceberg.DataFile) bool { return l.Path == f.Path }) {
			w.commit(foreign{w.other}, func(*iceberg.Table) iceberg.Change { return iceberg.Change{Add: []iceberg.DataFile{f}} })
			return
		}
	}
}

type foreign struct{ iceberg.Catalog }

func (c foreign) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	commit.Updates[0].Snapshot.Summary["engine-name"] = "spark"
	return c.Catalog.Commit(ctx, base, commit)
}
