package export

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
)

// pausing is a cluster at which a run pauses after it has read the end offsets.
type pausing struct {
	cluster
	meanwhile func()
}

func (p pausing) Complete(ctx context.Context, last *Plan, request *Request) error {
	defer p.meanwhile()
	return p.cluster.Complete(ctx, last, request)
}

func TestAPausedIdleRunKeepsTheFilesOfALaterCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.add(0, "a")
		w.export()
		_, err := w.process(w.bucket).All(t.Context(), pausing{cluster{w}, func() {
			w.add(0, "b")
			w.onFirstCommit(func(commit func() error) error { // another run drops the plan while its commit is under way
				other := &Table{Catalog: catalogOf(w.bucket)}
				plan, _, err := other.Last(t.Context())
				must(t, err)
				must(t, other.drop(t.Context(), plan))
				return commit()
			})
			w.export()
			w.checkEachOnce()
			time.Sleep(25 * time.Hour)
		}}, w.wanted())
		w.unreferenced()
		must(t, err)
		w.checkEachOnce()
	})
}

func TestAnIdleRunKeepsTheSnapshotsThatRecordARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.add(0, "a")
		w.export()
		first, others := w.table().Current(), w.commitAsOther()
		w.expire(first)
		for _, value := range []string{"b", "c"} {
			w.add(0, value)
			w.export()
		}
		time.Sleep(30 * time.Hour)
		w.rollBack(others)
		// The records are deleted, so the next run waits for an undo.
		w.logs[0].start, w.hidden = 3, []Range{{From: 0, To: 3}}
		result := w.export()
		same(t, []int{result.Commits, len(result.Waiting)}, []int{0, 1})
		w.logs[0].start, w.hidden = 0, nil
		w.export()
		w.checkEachOnce()
	})
}

// stamping is a catalog that sets last-updated-ms from its own clock, and whose writer's clock may be ahead.
type stamping struct {
	iceberg.Catalog
	ahead  time.Duration
	loaded func()
}

func (s stamping) Load(ctx context.Context) (*iceberg.Table, error) {
	table, err := s.Catalog.Load(ctx)
	if err != nil {
		return nil, err
	}
	metadata := *table.Metadata
	table.Metadata, metadata.LastUpdatedMs = &metadata, time.Now().UnixMilli()
	if s.loaded != nil {
		s.loaded()
	}
	return table, nil
}

func (s stamping) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	if snapshot := commit.Updates[0].Snapshot; snapshot != nil {
		snapshot.TimestampMs += s.ahead.Milliseconds()
	}
	return s.Catalog.Commit(ctx, base, commit)
}

func TestASnapshotFromTheFutureDoesNotMakeNewFilesOrphans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.add(0, "a")
		w.export()
		_, err := iceberg.Update(t.Context(), stamping{Catalog: catalogOf(w.bucket), ahead: 72 * time.Hour},
			func(*iceberg.Table) (*iceberg.Change, error) { return &iceberg.Change{Rewrite: true}, nil })
		must(t, err)
		w.wrap = func(c iceberg.Catalog) iceberg.Catalog { return stamping{Catalog: c} }
		e := w.process(w.bucket)
		e.Table.newDay, e.Table.Catalog = true, stamping{Catalog: catalogOf(w.bucket), loaded: sync.OnceFunc(func() {
			w.add(0, "b")
			w.export()
		})}
		must(t, e.Maintain(t.Context(), Layout{}))
		w.unreferenced()
		w.checkEachOnce()
	})
}

func (w *tableWorld) checkHasFilesOf(table *iceberg.Table) {
	w.t.Helper()
	files, err := table.Files(w.t.Context(), table.Current())
	must(w.t, err)
	for _, f := range append(files, iceberg.DataFile{Path: table.Current().ManifestList}) {
		if key, _ := table.Storage.Key(f.Path); len(w.keys(key)) == 0 {
			w.t.Errorf("the registered table has lost %s", key)
		}
	}
}

func TestARunThatStartedBeforeACatalogsCommitDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKeyedWorld(t, 1)
		w.alterAfterExport("history.expire.max-snapshot-age-ms", "1")
		registered := &registeredTable{table: w.table()}
		w.put(0, "k", "2")
		w.onFirstCommit(func(commit func() error) error {
			_, err := iceberg.Update(t.Context(), registered, func(*iceberg.Table) (*iceberg.Change, error) {
				return &iceberg.Change{Rewrite: true}, nil
			})
			must(t, err)
			time.Sleep(time.Second)
			return commit()
		})
		_, err := w.try(w.bucket)
		w.checkHasFilesOf(registered.table)
		rejected(t, err, "--catalog")
	})
}

// alterAfterExport creates the table with one row, and sets a property.
func (w *keyedWorld) alterAfterExport(name, value string) {
	w.put(0, "k", "1")
	w.export()
	w.alter(iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: map[string]string{name: value}})
}
