package export

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// unreferenced returns the objects that no listed snapshot has, and fails if a snapshot lacks one.
func (w *tableWorld) unreferenced() []string {
	w.t.Helper()
	table, stored, used := w.table(), w.keys(""), map[string]bool{}
	use := func(path string) {
		key, _ := table.Storage.Key(path)
		used[key] = true
		if !slices.Contains(stored, key) {
			w.t.Fatalf("the table has lost %s", key)
		}
	}
	for _, s := range table.Snapshots {
		use(s.ManifestList)
		list, err := table.Storage.Manifests(w.t.Context(), s)
		must(w.t, err)
		for _, m := range list {
			use(m.Path)
		}
		files, err := table.Files(w.t.Context(), s)
		must(w.t, err)
		for _, f := range files {
			use(f.Path)
		}
	}
	return slices.DeleteFunc(stored, func(key string) bool { return used[key] || strings.HasPrefix(key, "metadata/v") })
}

// dyingAt returns a bucket that performs a request, and fails it and all later ones. reached reports whether it has.
func dyingAt(bucket objectstore.Bucket, request int) (_ objectstore.Bucket, reached func() bool) {
	var calls atomic.Int64
	return objectstoretest.NewFaulty(bucket, func(objectstoretest.Call, objectstoretest.Fault) { calls.Add(1) },
		objectstoretest.Rule{When: objectstoretest.Times(request, request, objectstoretest.Always()), Then: objectstoretest.LoseAnswer()},
		objectstoretest.Rule{When: objectstoretest.Times(request, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()},
	), func() bool { return calls.Load() >= int64(request) }
}

func TestATableWithoutNewRecordsExpiresItsSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKeyedWorld(t, 1)
		for _, value := range []string{"secret", ""} {
			w.put(0, "k", value)
			w.export()
		}
		var requests atomic.Int64
		e := w.process(objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) { requests.Add(1) }))
		versions, cheapest, dearer := map[string]bool{}, int64(math.MaxInt64), 0
		for range 28 * 6 {
			requests.Store(0)
			_, err := e.All(t.Context(), cluster{w.tableWorld}, w.wanted())
			must(t, err)
			if cheapest = min(cheapest, requests.Load()); requests.Load() > cheapest {
				dearer++
			}
			versions[w.table().MetadataLocation] = true
			time.Sleep(10 * time.Minute)
		}
		same(t, []int{len(w.table().Snapshots), len(versions), len(w.keys("data/"))}, []int{1, 2, 0})
		if dearer > 28 {
			t.Errorf("%d runs in 28 hours have looked for maintenance", dearer)
		}
	})
}

func TestARunWithoutNewRecordsFinishesAnInterruptedExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKeyedWorld(t, 1)
		for _, value := range []string{"1", "2"} {
			w.put(0, "k", value)
			w.export()
		}
		time.Sleep(48 * time.Hour)
		_, err := w.try(objectstoretest.NewFaulty(w.bucket, nil, objectstoretest.Rule{
			When: objectstoretest.And(objectstoretest.On(objectstore.OpDelete), objectstoretest.KeyContains("data/")), Then: objectstoretest.Refuse(),
		}))
		rejected(t, err, "expire snapshots")
		w.export()
		same(t, len(w.unreferenced()), 0)
	})
}

func TestOrphanRemovalKeepsWhatIsNotItsOwnOrMayBeCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 8)
		for partition := range 8 {
			w.add(partition, "a")
		}
		commits := 0
		w.wrap = func(c iceberg.Catalog) iceberg.Catalog {
			return hooked{c, func(commit func() error) error {
				commits++
				if commits != 2 {
					return commit()
				}
				// The merge is paused before its commit, while other runs leave the files as they are.
				w.wrap = nil
				w.alter(iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: map[string]string{"history.expire.max-snapshot-age-ms": "9000000000"}})
				merged := w.unreferenced()
				time.Sleep(47 * time.Hour)
				w.add(0, "b")
				e := w.process(objectstoretest.NewFaulty(w.bucket, nil, objectstoretest.Rule{
					When: objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("merged-")), Then: objectstoretest.Refuse(),
				}))
				_, err := e.All(t.Context(), cluster{w}, w.wanted())
				rejected(t, err, "rewrite files")
				same(t, w.unreferenced(), merged)
				return commit()
			}}
		}
		_, err := w.try(w.bucket)
		rejected(t, err, "too old to be committed")

		neighbor := newTableWorld(t, 8)
		for partition := range 8 {
			neighbor.add(partition, "a")
		}
		neighbor.export()
		foreign := []string{"data/00000-0-spark.parquet", "metadata/snap-1-1-spark.avro"}
		foreign = append(foreign, slices.DeleteFunc(neighbor.keys(""), func(key string) bool { return strings.HasPrefix(key, "metadata/v") })...)
		for _, key := range foreign {
			must(t, w.table().Storage.Write(t.Context(), key, []byte("x")))
		}
		time.Sleep(100 * time.Hour)
		w.add(0, "c")
		w.export()
		same(t, w.unreferenced(), slices.Sorted(slices.Values(foreign)))
		w.checkEachOnce()
	})
}

func TestAFirstRunReplacesTheOpenPlanOfAnEarlierTable(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	w.write()
	must(t, w.bucket.Delete(t.Context(), slices.Concat(w.keys("metadata/"), w.keys("data/"))...))
	w.export()
	w.checkEachOnce()
}

func TestADirectoryTableStopsOnceACatalogHasCommittedToIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKeyedWorld(t, 1)
		w.put(0, "k", "1")
		w.export()
		// The catalog starts with the directory's metadata, and writes its own versions beside it.
		registered := &registeredTable{table: w.table()}
		through := func() {
			w.wrap = func(iceberg.Catalog) iceberg.Catalog { return registered }
			w.export()
			w.wrap = nil
		}
		w.put(0, "other", "1")
		through()
		for range 2 {
			w.put(0, "k", "2")
			_, err := w.try(w.bucket)
			files, filesErr := registered.table.Files(t.Context(), registered.table.Current())
			must(t, filesErr)
			for _, f := range files {
				if key, _ := registered.table.Storage.Key(f.Path); len(w.keys(key)) == 0 {
					t.Fatalf("the catalog's table has lost %s", key)
				}
			}
			time.Sleep(48 * time.Hour)
			if err == nil || !strings.Contains(err.Error(), "--catalog") {
				t.Errorf("got %v, want the advice to use the catalog", err)
			}
		}
		through()
		same(t, registered.table.Properties[keyNext], "0:4:0:0")
	})
}

// registeredTable is a catalog that has taken over the metadata of a directory.
type registeredTable struct {
	iceberg.Catalog
	table   *iceberg.Table
	version int
}

func (r *registeredTable) Load(context.Context) (*iceberg.Table, error) {
	return &iceberg.Table{Metadata: r.table.Metadata, MetadataLocation: r.table.MetadataLocation, Storage: r.table.Storage}, nil
}

func (r *registeredTable) Commit(ctx context.Context, _ *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	next, err := r.table.Apply(commit)
	if err != nil {
		return nil, err
	}
	key := fmt.Sprintf("metadata/%05d-%s.metadata.json", r.version, iceberg.NewUUID())
	r.table, r.version = &iceberg.Table{Metadata: next, MetadataLocation: r.table.Storage.Path(key), Storage: r.table.Storage}, r.version+1
	return r.table, r.table.Storage.Write(ctx, key, []byte("{}"))
}
