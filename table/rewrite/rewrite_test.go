package rewrite

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func setUp(t *testing.T) (Rewriter, *iceberg.Storage) {
	fs := vfs.NewMem()
	check(t, fs.MkdirAll("scratch"))
	return Rewriter{FS: fs, Scratch: "scratch", Compression: "snappy"}, iceberg.NewStorage("s3://lake/t", objectstore.NewMemory())
}

func field(id int, name string, kind columns.Type, children ...columns.Column) columns.Column {
	return columns.Column{ID: id, Name: name, Field: name, Type: kind, Children: children}
}

func decimal(id int, name string, precision int) columns.Column {
	return columns.Column{ID: id, Name: name, Field: name, Type: columns.Decimal, Precision: precision, Scale: 2}
}

// typed appends the columns of a record's parts, so that columns.Rows can fill the fields from JSON.
func typed(fields ...columns.Column) columns.Schema {
	id := 100
	var number func(columns.Schema)
	number = func(s columns.Schema) {
		for i := range s {
			id++
			s[i].ID = id
			number(s[i].Children)
		}
	}
	parts := columns.Typed(columns.String)
	number(parts)
	return append(fields, parts...)
}

func cells(rows *columns.Rows, schema columns.Schema) (all []string) {
	leaf := 0
	var walk func(columns.Schema)
	walk = func(s columns.Schema) {
		for _, c := range s {
			walk(c.Children)
			if len(c.Children) > 0 {
				continue
			}
			for _, cell := range rows.Leaves[leaf].Cells {
				value := any(cell.Bits)
				if c.Type == columns.String || c.Type == columns.JSON || c.Precision > columns.LongPrecision {
					value = string(rows.Bytes(cell))
				}
				all = append(all, fmt.Sprintf("%s %d %d %#v", c.Name, cell.Repetition, cell.Definition, value))
			}
			leaf++
		}
	}
	walk(schema)
	return all
}

func readAll(t *testing.T, storage *iceberg.Storage, file *iceberg.DataFile, schema columns.Schema, step int64) ([]string, error) {
	r, err := Open(t.Context(), storage, file, schema)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	rows := columns.NewRows(schema, "")
	for row := int64(0); row < file.Rows; row += step {
		if err := r.Read(row, 0, len(rows.Leaves), rows); err != nil {
			return nil, err
		}
	}
	return cells(rows, schema), nil
}

func equal(t *testing.T, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("cell %d is %s, want %s", i, got[i], want[i])
		}
	}
	if len(got) != len(want) || len(want) == 0 {
		t.Fatalf("%d cells, want %d", len(got), len(want))
	}
}

func TestRewriteAppliesDeletesAndTheCurrentSchema(t *testing.T) {
	key := field(21, "key", columns.String)
	key.Required = true
	code, text := field(30, "code", columns.String), field(31, "text", columns.String)
	code.Short, text.Bounded = true, true
	item := func(children ...columns.Column) columns.Column {
		return field(10, "items", columns.List, field(11, "element", columns.Struct, children...))
	}
	tags := field(12, "tags", columns.List, field(13, "element", columns.Int))
	shared := []columns.Column{
		field(20, "map", columns.Map, key, field(22, "value", columns.Date)), code, text, field(32, "flag", columns.Boolean),
	}
	old := typed(append([]columns.Column{
		field(1, "n", columns.Int), field(2, "f", columns.Float), decimal(3, "d", 9), decimal(4, "e", 20), decimal(5, "g", 5), item(tags),
	}, shared...)...)
	current := typed(append([]columns.Column{
		field(40, "new", columns.List, field(41, "element", columns.String)), decimal(4, "e", 38), decimal(3, "d", 20), decimal(5, "g", 18),
		field(1, "n", columns.Long), field(2, "f", columns.Double), item(field(42, "added", columns.Struct, field(43, "x", columns.Long)), tags),
	}, shared...)...)
	values := []string{
		`{"n":-1,"f":0.5,"d":-1.25,"e":-123456789012345678.9,"g":-0.01,"items":[{"tags":[1,2]},null,{},{"tags":[]}],"flag":true}`,
		`{"items":[],"map":{"a":"1969-01-01","b":null},"code":"x","text":"long","flag":false}`, `{}`, `{"d":7,"e":7,"items":[{"tags":[null]}],"map":{}}`,
	}
	rewriter, storage := setUp(t)
	w, deleter := must(rewriter.NewWriter(storage, old)), must(rewriter.NewWriter(storage, DeleteColumns()))
	defer w.Close()
	defer deleter.Close()
	want, deletes := columns.NewRows(current, ""), map[string][]iceberg.DataFile{}
	var data []iceberg.DataFile
	for range 2 {
		var deleted Positions
		for row := range int64(1000) {
			record := &columns.Record{Offset: row, Value: []byte(values[row%4])}
			check(t, w.Rows.Add(record))
			w.Rows.Count--
			check(t, w.EndRow(t.Context()))
			if row%3 == int64(len(data)) {
				deleted.Add(row)
			} else {
				check(t, want.Add(record))
			}
		}
		file := must(w.Finish(t.Context()))[0]
		file.Values = iceberg.DayTuple(new(int32(7)))
		data, deletes[file.Path] = append(data, file), must(deleter.WriteDeletes(t.Context(), &file, &deleted))
	}
	// A delete file of another engine may be listed for every file of a partition.
	deletes[data[0].Path] = append(deletes[data[0].Path], deletes[data[1].Path]...)
	table := &iceberg.Table{Storage: storage, Metadata: &iceberg.Metadata{Schemas: []iceberg.Schema{{Fields: datafile.Fields(current)}}}}
	files := must(rewriter.Rewrite(t.Context(), table, data, deletes))
	if len(files) != 1 || files[0].Values != iceberg.DayTuple(new(int32(7))) || string(files[0].Lower[30]) != "x" || string(files[0].Upper[31]) != "long" {
		t.Fatalf("got %+v", files)
	}
	equal(t, must(readAll(t, storage, &files[0], current, 1)), cells(want, current))
}

// foreignRow has required columns, another order, a dropped column and the library's default encodings.
type foreignRow struct {
	Dropped string   `parquet:"dropped,id(9)"`
	Words   []string `parquet:"words,list,id(2)" parquet-element:",id(3)"`
	Number  int64    `parquet:"before_the_rename,delta,id(1)"`
}

func foreignFile(t *testing.T, storage *iceberg.Storage, count int, options ...parquet.WriterOption) (*iceberg.DataFile, columns.Schema, []string) {
	var out bytes.Buffer
	w, random := parquet.NewGenericWriter[foreignRow](&out, options...), rand.New(rand.NewPCG(1, 1))
	var values []string
	for i := range count {
		row := foreignRow{Number: int64(i)}
		for range i % 4 {
			row.Words = append(row.Words, fmt.Sprintf("%x%0300d", random.Uint64(), 0))
		}
		must(w.Write([]foreignRow{row}))
		values = append(values, fmt.Sprintf(`{"n":%d,"words":%s}`, i, strings.ReplaceAll(fmt.Sprintf("%q", row.Words), " ", ",")))
	}
	check(t, w.Close())
	check(t, storage.Write(t.Context(), "data/f", out.Bytes()))
	return &iceberg.DataFile{Path: "s3a://lake/t/data/f", Rows: int64(count), Size: int64(out.Len())},
		columns.Schema{field(1, "n", columns.Long), field(2, "words", columns.List, field(3, "element", columns.String))}, values
}

func expected(t *testing.T, schema columns.Schema, values []string, step int) []string {
	rows := columns.NewRows(typed(schema...), "")
	for i := 0; i < len(values); i += step {
		check(t, rows.Add(&columns.Record{Value: []byte(values[i])}))
	}
	return cells(rows, schema)
}

func TestReadsFilesOfOtherWritersAndSkipsRows(t *testing.T) {
	_, storage := setUp(t)
	file, schema, values := foreignFile(t, storage, 1000, parquet.MaxRowsPerRowGroup(300), parquet.PageBufferSize(256),
		parquet.Compression(&parquet.Gzip))
	for _, step := range []int{1, 7, 131, 299, 650} {
		equal(t, must(readAll(t, storage, file, schema, int64(step))), expected(t, schema, values, step))
	}
}

// A shared decoder would end the test binary in the second bubble.
func TestReadersShareNoZstdDecoder(t *testing.T) {
	_, storage := setUp(t)
	file, schema, values := foreignFile(t, storage, 10, parquet.Compression(&parquet.Zstd))
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			equal(t, must(readAll(t, storage, file, schema, 1)), expected(t, schema, values, 1))
		})
	}
}

func TestAFailedRequestIsNeverTheEndOfAColumn(t *testing.T) {
	_, storage := setUp(t)
	file, schema, values := foreignFile(t, storage, 4000, parquet.DefaultEncoding(&parquet.Plain))
	for n := 1; ; n++ {
		faulty := objectstoretest.NewFaulty(storage.Bucket, nil, objectstoretest.Rule{
			When: objectstoretest.Times(n, n, objectstoretest.On(objectstore.OpGet)), Then: objectstoretest.CutAfter(100),
		})
		got, err := readAll(t, iceberg.NewStorage(storage.Location, faulty), file, schema, 1)
		if err == nil {
			equal(t, got, expected(t, schema, values, 1))
			if n < 4 {
				t.Errorf("only %d requests could fail", n-1)
			}
			return
		}
		if !errors.Is(err, objectstore.ErrUnavailable) {
			t.Fatalf("request %d: %v", n, err)
		}
	}
}

func TestUnreadableFilesAreRejected(t *testing.T) {
	_, storage := setUp(t)
	file, schema, _ := foreignFile(t, storage, 10)
	var plain bytes.Buffer
	check(t, parquet.Write(&plain, make([]struct{ N int64 }, 10)))
	check(t, storage.Write(t.Context(), "data/plain", plain.Bytes()))
	damaged := must(storage.Read(t.Context(), "data/f"))
	damaged[len(damaged)/4]++
	check(t, storage.Write(t.Context(), "data/damaged", damaged))
	for want, change := range map[string]func(*iceberg.DataFile, columns.Schema){
		"no field ids": func(f *iceberg.DataFile, _ columns.Schema) {
			f.Path, f.Size = storage.Path("data/plain"), int64(plain.Len())
		},
		"checksum":                  func(f *iceberg.DataFile, _ columns.Schema) { f.Path = storage.Path("data/damaged") },
		"the table lists 11":        func(f *iceberg.DataFile, _ columns.Schema) { f.Rows++ },
		"not unencrypted Parquet":   func(f *iceberg.DataFile, _ columns.Schema) { f.Format = "ORC" },
		"outside the table":         func(f *iceberg.DataFile, _ columns.Schema) { f.Path = "s3://other/f" },
		"cannot be read as int":     func(_ *iceberg.DataFile, s columns.Schema) { s[0].Type = columns.Int },
		"lacks the required column": func(_ *iceberg.DataFile, s columns.Schema) { s[0].ID, s[0].Required = 50, true },
	} {
		file, schema := *file, slices.Clone(schema)
		change(&file, schema)
		if _, err := readAll(t, storage, &file, schema, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
