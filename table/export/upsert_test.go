package export

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// keyedWorld is a topic of keys and values, the map that they give, and a raw table of upserts.
type keyedWorld struct {
	*tableWorld
	model  map[string]string
	policy Compaction
	clock  int64
}

func newKeyedWorld(t *testing.T, partitions int) *keyedWorld {
	w := &keyedWorld{tableWorld: newTableWorld(t, partitions), model: map[string]string{}}
	w.request.Layout.Mode = ModeUpsert
	return w
}

// put appends a batch of one record. An empty key or value is null.
func (w *keyedWorld) put(partition int, key, value string) {
	orNull := func(text string) []byte { return append([]byte(nil), text...) }
	w.clock++
	w.batch(partition, record.PlainProducer(), func(b *record.Builder) { b.Append(w.clock, orNull(key), orNull(value)) })
	w.model[key] = value
	if key == "" || value == "" {
		delete(w.model, key)
	}
}

func (w *keyedWorld) try(bucket objectstore.Bucket) (Result, error) {
	e := w.process(bucket)
	e.Compaction = func(context.Context) (Compaction, error) { return w.policy, nil }
	return e.All(w.t.Context(), cluster{w.tableWorld}, w.wanted())
}

func (w *keyedWorld) export() Result {
	w.t.Helper()
	result, err := w.try(w.bucket)
	must(w.t, err)
	return result
}

func (w *keyedWorld) live() (table *iceberg.Table, data []iceberg.DataFile, deletes map[string][]iceberg.DataFile) {
	table = w.table()
	all, err := table.Files(w.t.Context(), table.Current())
	must(w.t, err)
	deletes = iceberg.DeletesOf(all)
	data = slices.DeleteFunc(slices.Clone(all), func(f iceberg.DataFile) bool { return f.Content != iceberg.Data })
	if len(all) != len(data)+len(deletes) || w.request.Layout.Deletes == DeletesRewrite && len(deletes) > 0 {
		w.t.Fatalf("%d delete files for %d data files that have one", len(all)-len(data), len(deletes))
	}
	return table, data, deletes
}

// state reads the table with the Parquet library alone.
func (w *keyedWorld) state() map[string]string {
	table, data, deletes := w.live()
	content, state := w.files(".parquet"), map[string]string{}
	read := func(f iceberg.DataFile) []byte { return content[strings.TrimPrefix(f.Path, table.Location+"/")] }
	for _, file := range data {
		deleted := map[int64]bool{}
		for _, d := range deletes[file.Path] {
			for _, row := range rowsOf[struct {
				Path string `parquet:"file_path"`
				Pos  int64  `parquet:"pos"`
			}](w.t, read(d)) {
				deleted[row.Pos] = row.Path == file.Path
			}
		}
		for i, row := range rowsOf[struct {
			Key   string `parquet:"key"`
			Value string `parquet:"value"`
		}](w.t, read(file)) {
			if _, twice := state[row.Key]; twice && !deleted[int64(i)] {
				w.t.Fatalf("the key %s has two rows", row.Key)
			} else if !deleted[int64(i)] {
				state[row.Key] = row.Value
			}
		}
	}
	return state
}

func (w *keyedWorld) checkState() {
	w.t.Helper()
	if got := w.state(); !maps.Equal(got, w.model) {
		w.t.Fatalf("the table has %v, want %v; notes %q", got, w.model, w.notes)
	}
}

// compactAsOther merges all files, as another engine would.
func (w *keyedWorld) compactAsOther() {
	table, data, deletes := w.live()
	e := w.exporter(nil)
	added, err := rewrite.Rewriter{FS: e.FS, Scratch: e.Scratch, Compression: "none"}.Rewrite(w.t.Context(), table, data, deletes)
	must(w.t, err)
	_, err = iceberg.Update(w.t.Context(), catalogOf(w.bucket), func(*iceberg.Table) (*iceberg.Change, error) {
		return &iceberg.Change{Add: added, Remove: slices.Concat(append(slices.Collect(maps.Values(deletes)), data)...), Rewrite: true}, nil
	})
	must(w.t, err)
}

// failAt runs an export whose nth request fails, and with dies all later ones. It reports whether it got that far.
func (w *keyedWorld) failAt(n int, fault objectstoretest.Fault, dies bool) (reached bool) {
	rules := []objectstoretest.Rule{{When: objectstoretest.Times(n, n, objectstoretest.Always()), Then: fault}}
	if dies {
		rules = append(rules, objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()})
	}
	var calls atomic.Int64
	_, err := w.try(objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) { calls.Add(1) }, rules...))
	if err != nil && !errors.Is(err, objectstore.ErrUnavailable) {
		w.t.Fatalf("request %d: %v", n, err)
	}
	return calls.Load() >= int64(n)
}

func TestATombstoneThatCompactionMayHaveRemoved(t *testing.T) {
	for name, test := range map[string]struct {
		policy          Compaction
		wait            time.Duration
		removed, behind bool
		again, gap      bool
	}{
		"only compacted":             {policy: Compaction{Compacts: true, DeleteRetention: time.Hour}, wait: 2 * time.Hour, removed: true, again: true},
		"compacted and deleted":      {policy: Compaction{Compacts: true, Deletes: true, DeleteRetention: time.Hour}, wait: 2 * time.Hour, removed: true, gap: true},
		"in time":                    {policy: Compaction{Compacts: true, Deletes: true, DeleteRetention: time.Hour}, wait: time.Minute},
		"not compacted":              {policy: Compaction{Deletes: true, DeleteRetention: time.Hour}, wait: 2 * time.Hour},
		"after a run that ends soon": {policy: Compaction{Compacts: true, DeleteRetention: time.Hour}, wait: 2 * time.Hour, removed: true, behind: true, again: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKeyedWorld(t, 2)
				w.policy = test.policy
				w.put(0, "gone", "v")
				w.put(1, "stays", "v")
				w.put(1, "", "no key")
				w.export()
				time.Sleep(test.wait)
				w.put(0, "every offset", "is there")
				if result := w.export(); len(result.Gaps) > 0 || result.Rows != 1 {
					t.Fatalf("without missing offsets: %+v", result)
				}
				time.Sleep(test.wait)
				w.put(1, "early", "v")
				w.put(0, "gone", "")
				if test.behind {
					e, request := w.process(w.bucket), w.wanted()
					request.Wanted = request.Wanted[1:]
					_, err := e.All(t.Context(), fixedOffsets{cluster{w.tableWorld}}, request)
					must(t, err)
				}
				w.logs[0].end++ // a transaction's marker
				w.put(0, "last", "v")
				if test.removed {
					w.logs[0].batches = slices.Delete(w.logs[0].batches, 2, 3)[1:]
				}
				result := w.export()
				w.checkNoted("reading the whole topic again", test.again)
				if test.gap {
					w.model["gone"] = "v"
				}
				w.checkState()
				if test.gap != slices.Equal(result.Gaps, []Range{{From: 2, To: 5}}) || result.Dead > 0 || len(w.files(".jsonl")) != 1 {
					t.Errorf("got %+v", result)
				}
			})
		})
	}
}

// fixedOffsets leaves the offsets of a request as they are.
type fixedOffsets struct{ cluster }

func (fixedOffsets) Complete(context.Context, *Plan, *Request) error { return nil }

func TestAModeThatCannotWorkIsRejected(t *testing.T) {
	for want, change := range map[string]func(*Request){
		"requires --schema connect": func(r *Request) { r.Layout.Mode = ModeDebezium },
		"--deletes requires":        func(r *Request) { r.Layout.Mode, r.Layout.Deletes = ModeAppend, DeletesRewrite },
		"divided into splits":       func(r *Request) { r.InSteps = true },
		`it has no "op"`:            func(r *Request) { r.Layout.Mode, r.Layout.Schema = ModeDebezium, SchemaInfer },
		"schemas.enable=true":       func(r *Request) { r.Layout.Schema = SchemaConnect },
	} {
		w := newKeyedWorld(t, 1)
		w.put(0, "k", `{"n":1}`)
		change(&w.request)
		_, err := w.try(w.bucket)
		rejected(t, err, want)
		if len(w.keys("")) > 0 {
			t.Errorf("%s: it has written %v", want, w.keys(""))
		}
	}
	w := newKeyedWorld(t, 1)
	w.put(0, "k", "1")
	_, err := w.world.try(objectstore.NewMemory())
	rejected(t, err, "requires an Iceberg table")
	e := w.process(w.bucket)
	plan, _, err := e.Open(t.Context(), cluster{w.tableWorld}, w.wanted())
	must(t, err)
	_, err = e.Run(t.Context(), plan, plan.Ranges(), 1)
	rejected(t, err, "divided into splits")
	w.request.Layout.Mode = "" // the table remembers it
	w.put(0, "k", "2")
	w.export()
	w.checkState()
	w.request.InSteps = true
	_, err = w.try(w.bucket)
	rejected(t, err, "divided into splits")
	w.request.InSteps, w.request.Layout.Mode = false, ModeAppend
	_, err = w.try(w.bucket)
	rejected(t, err, "created with --mode upsert")
}

func connectValue(fields, payload string) string {
	return `{"schema":{"type":"struct","fields":[` + fields + `]},"payload":` + payload + `}`
}

func TestConnectSchemasEvolve(t *testing.T) {
	const (
		narrow = `{"field":"n","type":"int32"}`
		wide   = `{"field":"n","type":"int64"},{"field":"day","type":"int32","name":"org.apache.kafka.connect.data.Date"}`
	)
	table, directory := newTableWorld(t, 1), newWorld(t, 1)
	for w, export := range map[*world]func() Totals{table.world: func() Totals { return table.export().Totals }, directory: directory.export} {
		w.request.Layout.Schema, w.request.Layout.PartitionBy = SchemaConnect, ByDay
		w.add(0, connectValue(narrow, `{"n":1}`), `{"n":2}`)
		if totals := export(); totals.Rows != 1 || totals.Dead != 1 {
			t.Fatalf("got %+v", totals)
		}
		w.add(0, connectValue(narrow, `{"n":3}`), connectValue(wide, `{"n":5000000000,"day":1}`))
		if totals := export(); totals.Rows != 2 || (len(totals.Misfits) == 1) != (w == directory) {
			t.Fatalf("got %+v", totals)
		}
	}
	schema, err := datafile.Columns(table.table().Schema().Fields)
	must(t, err)
	if schema[0].Type != "long" || schema[len(schema)-1].Type != "date" {
		t.Errorf("the table has %+v", schema)
	}
	last, err := Ledger{Bucket: directory.bucket}.Newest(t.Context())
	must(t, err)
	if last.Columns[0].Type != "int" || last.Columns[len(last.Columns)-1].Name != "day_2" {
		t.Errorf("the directory has %+v", last.Columns)
	}
}
