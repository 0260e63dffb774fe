package upsert

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// lake is a table of Debezium events with the text columns a and b.
type lake struct {
	t       testing.TB
	catalog iceberg.Catalog
	options Options
	offset  int64
	misfits []columns.Misfit
	pending []columns.Record
	dead    []string // reasons
	gets    []string // keys
}

func newLake(t testing.TB) *lake {
	fs := vfs.NewMem()
	must(0, fs.MkdirAll("scratch"))
	l := &lake{t: t}
	l.open(fs, "scratch", objectstoretest.NewFaulty(objectstore.NewMemory(), func(c objectstoretest.Call, _ objectstoretest.Fault) {
		if c.Operation == objectstore.OpGet && strings.HasPrefix(c.Key, "data/") {
			l.gets = append(l.gets, c.Key)
		}
	}))
	return l
}

func (l *lake) open(fs vfs.FS, scratch string, bucket objectstore.Bucket) {
	schema := columns.Typed(columns.String).Merge(columns.Schema{{Field: "a", Type: columns.String}, {Field: "b", Type: columns.String}}, false)
	l.catalog = iceberg.NewDirectory(iceberg.NewStorage("s3://lake/t", bucket))
	table := must(iceberg.LoadOrCreate(l.t.Context(), l.catalog, iceberg.Definition{Fields: datafile.Fields(schema)}))
	var number func(columns.Schema, []iceberg.Field)
	number = func(s columns.Schema, fields []iceberg.Field) {
		for i := range s {
			s[i].ID = fields[i].ID
			number(s[i].Children, fields[i].Children)
		}
	}
	number(schema, table.Schema().Fields)
	l.options = Options{
		Columns: schema, Topic: "t", Decoder: &connect.Decoder{Debezium: true}, RememberRemovals: true,
		Files: rewrite.Rewriter{FS: fs, Scratch: scratch, Compression: "none"},
	}
}

// send adds a record for the next run. An empty key or value is null.
func (l *lake) send(partition int32, timestamp int64, key, value string, headers ...columns.Header) {
	r := columns.Record{Partition: partition, Offset: l.offset, Timestamp: timestamp, Headers: headers}
	l.offset++
	if key != "" {
		r.Key = []byte(key)
	}
	if value != "" {
		r.Value = []byte(value)
	}
	l.pending = append(l.pending, r)
}

func event(op, after string) string { return `{"op":"` + op + `","after":` + after + `}` }

func set(a string) string { return event("u", `{"a":"`+a+`"}`) }

func (l *lake) collect() *Changes {
	c := New(l.options)
	l.t.Cleanup(c.Close)
	slices.SortStableFunc(l.pending, func(a, b columns.Record) int { return int(a.Partition - b.Partition) })
	for i := range l.pending {
		if reason := must(c.Add(&l.pending[i])); reason != nil {
			l.dead = append(l.dead, reason.Error())
		}
	}
	l.pending = nil
	return c
}

func (l *lake) table() *iceberg.Table { return must(l.catalog.Load(l.t.Context())) }

func (l *lake) change(change iceberg.Change) {
	must(iceberg.Update(l.t.Context(), l.catalog, func(*iceberg.Table) (*iceberg.Change, error) { return &change, nil }))
}

func (l *lake) commit(c *Changes) *Result {
	result := must(c.Prepare(l.t.Context(), l.table()))
	l.change(iceberg.Change{Add: result.Add, Remove: result.Remove})
	l.options.History = History{}
	must(0, json.Unmarshal(must(json.Marshal(result.Learnt)), &l.options.History))
	for _, m := range slices.Concat(result.Marked, result.Cleared) {
		l.misfits = columns.AddMisfit(l.misfits, m)
	}
	l.misfits = slices.DeleteFunc(l.misfits, func(m columns.Misfit) bool { return m.Values == 0 })
	l.options.From, l.options.HasMarks = map[int32]int64{0: l.offset, 1: l.offset, 2: l.offset}, len(l.misfits) > 0
	return result
}

func (l *lake) run() *Result { return l.commit(l.collect()) }

func (l *lake) files() (data []iceberg.DataFile, deletes map[string][]iceberg.DataFile) {
	table := l.table()
	all := must(table.Files(l.t.Context(), table.Current()))
	deletes = iceberg.DeletesOf(all)
	data = slices.DeleteFunc(slices.Clone(all), func(f iceberg.DataFile) bool { return f.Content != iceberg.Data })
	if len(all) != len(data)+len(deletes) {
		l.t.Fatalf("%d delete files for %d data files that have one", len(all)-len(data), len(deletes))
	}
	return data, deletes
}

// merge replaces the newest files with one whose keys are not sorted, as maintenance does.
func (l *lake) merge(most int) {
	data, deletes := l.files()
	data = data[:min(most, len(data))]
	change := iceberg.Change{Add: must(l.options.Files.Rewrite(l.t.Context(), l.table(), data, deletes)), Remove: slices.Clone(data)}
	for _, f := range data {
		change.Remove = append(change.Remove, deletes[f.Path]...)
	}
	l.change(change)
}

// rows returns "a|b|other" by key.
func (l *lake) rows() map[string]string {
	rows, storage, layout := map[string]string{}, l.table().Storage, newLayout(l.options.Columns)
	data, deletes := l.files()
	for _, f := range data {
		deleted := must(rewrite.Deleted(l.t.Context(), storage, &f, deletes[f.Path]))
		r := must(rewrite.Open(l.t.Context(), storage, &f, l.options.Columns))
		for row := range f.Rows {
			text := func(leaf int) string { return string(must(r.Scalar(row, leaf)).Bytes) }
			if deleted.Has(row) {
				continue
			}
			key := text(layout.key)
			if _, twice := rows[key]; twice {
				l.t.Fatalf("the key %s has two rows", key)
			}
			rows[key] = strings.TrimRight(text(0)+"|"+text(1)+"|"+text(layout.other), "|")
		}
		r.Close()
	}
	return rows
}

func (l *lake) expect(want string) {
	l.t.Helper()
	rows := l.rows()
	var got []string
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		got = append(got, fmt.Sprint(key, "=", rows[key]))
	}
	if strings.Join(got, " ") != want {
		l.t.Fatalf("the table has %q, want %q", got, want)
	}
}
