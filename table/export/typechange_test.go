package export

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/rowfile"
	"github.com/firnlog/firn/table/typed/typedtest"
)

// cells returns the live rows as JSON by column, in the order of their offsets. It fails if a file has a field id that
// the table lacks, so that reading by name gives what a query engine would.
func (w *tableWorld) cells() (rows []map[string]json.RawMessage) {
	w.t.Helper()
	table := w.table()
	files, content := w.listed()
	var checkIDs func(*parquet.Column)
	checkIDs = func(c *parquet.Column) {
		if c.ID() != 0 && table.Schema().ByID(c.ID()) == nil {
			w.t.Fatalf("a file has %s with the id %d, which the table lacks", c.Name(), c.ID())
		}
		for _, child := range c.Columns() {
			checkIDs(child)
		}
	}
	for i, file := range files {
		if file.Content != iceberg.Data {
			continue
		}
		opened, err := parquet.OpenFile(bytes.NewReader(content[i]), file.Size)
		must(w.t, err)
		checkIDs(opened.Root())
		deleted, err := rewrite.Deleted(w.t.Context(), table.Storage, &file, iceberg.DeletesOf(files)[file.Path])
		must(w.t, err)
		asColumns := bytes.ReplaceAll(content[i], []byte(keyColumns), []byte("none.columns")) // and not as records
		reader, err := rowfile.Open(bytes.NewReader(asColumns), rowfile.Options{})
		must(w.t, err)
		piece, position := new(rowfile.Piece), int64(-1)
		for err := reader.Next(piece); err != io.EOF; err = reader.Next(piece) {
			must(w.t, err)
			must(w.t, reader.Decode(piece, func(row *rowfile.Row) error {
				position++
				if row.Err != nil || deleted.Has(position) {
					return row.Err
				}
				rows = append(rows, nil)
				return json.Unmarshal(row.Value, &rows[len(rows)-1])
			}))
		}
		reader.Close()
	}
	slices.SortFunc(rows, func(a, b map[string]json.RawMessage) int {
		return strings.Compare(fmt.Sprintf("%20s", a["kafka_offset"]), fmt.Sprintf("%20s", b["kafka_offset"]))
	})
	return rows
}

// checkColumn compares a column's type and values. A null is a hyphen, and a run of equal values is one.
func (w *tableWorld) checkColumn(name, want string) {
	w.t.Helper()
	got := []string{"missing"}
	if field := w.table().Schema().Find(name); field != nil {
		got[0] = field.Type + ":"
		for _, row := range w.cells() {
			got = append(got, string(row[name]))
			if row[name] == nil || string(row[name]) == "null" {
				got[len(got)-1] = "-"
			}
		}
	}
	if text := strings.Join(slices.Compact(got), " "); text != want {
		w.t.Errorf("%s is %s, want %s; notes %q", name, text, want, w.notes)
	}
}

func (w *tableWorld) checkInOther(want int64) {
	w.t.Helper()
	if got := MisfitsOf(w.table()); valuesIn(got) != want {
		w.t.Errorf("the table counts %+v, want %d values; notes %q", got, want, w.notes)
	}
}

func inferredTable(t *testing.T, layout Layout, first ...string) *tableWorld {
	w := newTableWorld(t, 1)
	layout.Schema, layout.Compression = SchemaInfer, "none"
	w.request.Layout = layout
	w.add(0, first...)
	w.export()
	return w
}

func TestAFractionWidensItsColumnInOneCommit(t *testing.T) {
	w := inferredTable(t, Layout{PartitionBy: ByDay}, `{"price":10,"n":1,"items":[{"kg":1},{}]}`)
	before := w.table()
	w.add(0, `{"price":9.99,"n":2.0,"items":[{"kg":0.5}]}`, `{"price":"n/a"}`)
	w.export()
	w.checkColumn("price", "double: 10 9.99 -")
	w.checkColumn("n", "long: 1 2 -")
	w.checkColumn("items", `list: [{"kg":1},{"kg":null}] [{"kg":0.5}] -`)
	w.checkInOther(1)
	after := w.table()
	if price := after.Schema().Fields[0]; price.Name != "price" || price.ID <= before.LastColumnID {
		t.Errorf("the first column is %+v", price)
	}
	if s := after.Snapshots[1]; *s.SchemaID != after.CurrentSchemaID || s.Summary["operation"] != "replace" || len(after.Schemas) != 2 {
		t.Errorf("the change is %+v", s)
	}
	w.export()
	if w.table().MetadataLocation != after.MetadataLocation {
		t.Error("a run without records has committed")
	}
}

func TestAColumnThatMustStayGetsASecondOne(t *testing.T) {
	for reason, layout := range map[string]Layout{
		"--type-changes add": {TypeChanges: TypesAdd}, "--rewrite-max-bytes 10": {RewriteMaxBytes: "10"},
		"partitioned": {PartitionBy: "price"}, "branch audit": {}, "exactly": {},
	} {
		first := "10"
		if reason == "exactly" {
			first = "9007199254740993"
		}
		w := inferredTable(t, layout, `{"price":`+first+`}`)
		if reason == "branch audit" {
			w.alter(iceberg.TableUpdate{Action: iceberg.SetRef, RefName: "audit", Ref: new(w.table().Refs[iceberg.Main])})
		}
		w.add(0, `{"price":9.99}`, `{"price":3}`)
		w.export()
		w.add(0, `{"price":0.5}`, `{"price":9007199254740995}`)
		w.export()
		w.checkNoted(reason, true)
		w.checkColumn("price", "long: "+first+" - 3 - 9007199254740995")
		w.checkColumn("price_2", "double: - 9.99 3 0.5 -")
		w.checkColumn("price_3", "missing")
		w.checkColumn("other", "string: -")
		w.checkInOther(0)
	}
}

func TestAFieldWithTwoColumnsIsImportedOnce(t *testing.T) {
	w := inferredTable(t, Layout{TypeChanges: TypesAdd}, `{"n":1,"s":{"l":[1]}}`)
	want := []string{`{"n":2,"s":{"l":[1,2.5]}}`, `{"n":2.5,"s":{"l":[9007199254740993]}}`, `{}`}
	w.add(0, want...)
	w.export()
	_, content := w.listed()
	reader, err := rowfile.Open(bytes.NewReader(content[0]), rowfile.Options{})
	must(t, err)
	defer reader.Close()
	var piece rowfile.Piece
	var got []string
	must(t, reader.Next(&piece))
	must(t, reader.Decode(&piece, func(row *rowfile.Row) error {
		got = append(got, string(row.Value))
		return row.Err
	}))
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestATypeThatTheUserChoseStays(t *testing.T) {
	w := inferredTable(t, Layout{Types: map[string]columns.Type{"price": columns.Long}}, `{"price":10}`, `{"price":9.99}`)
	w.checkColumn("price", "long: 10 -")
	w.checkColumn("price_2", "missing")
	w.checkInOther(1)
}

func TestOptingInRepairsATable(t *testing.T) {
	w := inferredTable(t, Layout{TypeChanges: TypesOther}, `{"a":{"b":1,"c":2},"l":[1],"n":1}`)
	w.add(0, `{"a":{"b":1.5,"c":3},"l":[2,2.5,"x"]}`, `{"n":2,"n":3}`)
	w.export()
	w.checkColumn("l", "list: [1] [2,null,null] -")
	w.checkInOther(4)
	broken := w.table().Current()
	w.request.Layout.TypeChanges = TypesRewrite
	for range 2 {
		w.export()
		w.checkColumn("a", `struct: {"b":1,"c":2} {"b":1.5,"c":3} -`)
		w.checkColumn("l", "list: [1] [2,2.5,null] -")
		w.checkColumn("other", `string: - "{\"l\":[2,2.5,\"x\"]}" "{\"n\":3}"`)
		w.checkInOther(2)
		w.rollBack(broken)
	}
}

func avroField(kind string) string { return typedtest.Record(`{"name":"v","type":` + kind + `}`) }

func avroDecimal(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

func TestARepairDoesNotTakeBytesForText(t *testing.T) {
	w := newTableWorld(t, 1)
	registry := w.useRegistry()
	for i, value := range []any{1, []byte("ok"), "abcd"} {
		w.request.Layout.TypeChanges = []string{TypesOther, TypesOther, TypesRewrite}[i]
		w.add(0, registry.Avro("events-value", avroField([]string{`"int"`, `"bytes"`, `"string"`}[i]))(fields{"v": value}))
		w.export()
	}
	w.checkColumn("v", `string: "1" - "abcd"`)
	w.checkInOther(1)
}

func TestOnlyTheSchemaOfARecordTurnsAColumnIntoText(t *testing.T) {
	w := newTableWorld(t, 1)
	registry := w.useRegistry()
	prefix := registry.Add("events-value", "JSON", `{"properties":{"v":{"type":"integer"}}}`)
	w.add(0, prefix+`{"v":1}`)
	w.export()
	registry.Add("events-value", "JSON", `{"properties":{"v":{"type":"string"}}}`)
	w.add(0, prefix+`{"v":"n/a"}`)
	w.export()
	w.checkColumn("v", "long: 1 -")
	w.checkInOther(1)
}

func TestARollbackPastChangesOfTypeIsRewrittenAgain(t *testing.T) {
	for _, compactsFirst := range []bool{false, true} {
		w := newKeyedWorld(t, 1)
		registry := w.useRegistry()
		for i, value := range []any{1, big.NewRat(5, 2), "x"} {
			kind := []string{`"int"`, avroDecimal(5, 1), `"string"`}[i]
			w.put(0, fmt.Sprint(i), registry.Avro("events-value", avroField(kind))(fields{"v": value}))
			w.export()
		}
		w.rollBack(w.table().Snapshots[0])
		if compactsFirst {
			w.compactAsOther()
		}
		w.export()
		w.checkColumn("v", `string: "1.0" "2.5" "x"`)
	}
}

func TestAnUpsertTableWidensItsLiveRowsAndKeepsItsKeyColumns(t *testing.T) {
	w := newKeyedWorld(t, 1)
	w.request.Layout.Schema, w.request.Layout.Maintain = SchemaInfer, "false"
	put := func(id, v string) { w.put(0, `{"id":`+id+`}`, `{"id":`+id+`,"v":`+v+`}`) }
	put("1", "9007199254740993")
	put("2", "2")
	put("3", "3")
	w.export()
	put("1", "1")
	put("4", `"n/a"`)
	w.export()
	put("2", "2.5")
	put("5.5", "5")
	w.export()
	w.checkColumn("v", "double: 3 1 - 2.5 5")
	w.checkColumn("id", "long: 3 1 4 2 -")
	w.checkColumn("id_2", "double: - 2 5.5")
	w.checkInOther(1)
	put("4", "4")
	w.export()
	w.checkInOther(0)
	w.live()
}

func TestAPlanFromBeforeAChangeOfTypeIsNotCommitted(t *testing.T) {
	w := inferredTable(t, Layout{TypeChanges: TypesOther}, `{"n":1}`)
	w.add(0, `{"n":1.5}`)
	w.export()
	w.request.Layout.TypeChanges = TypesRewrite
	w.add(0, `{"n":2}`)
	e, plan := w.write()
	must(t, e.repair(t.Context(), &Result{Layout: plan.Layout}))
	if _, err := e.Table.Commit(t.Context(), plan); !errors.Is(err, errStale) {
		t.Fatalf("got %v", err)
	}
	w.export()
	w.checkColumn("n", "double: 1 1.5 2")
}

func TestAChangeOfTypeSurvivesWhatHappensToItsCommit(t *testing.T) {
	lost := errors.New("connection reset")
	for _, around := range []func(w *tableWorld, commit func() error) error{
		func(*tableWorld, func() error) error { return lost },
		func(_ *tableWorld, commit func() error) error { return errors.Join(commit(), lost) },
		func(w *tableWorld, commit func() error) error { w.commitAsOther(); return commit() },
		func(w *tableWorld, commit func() error) error { w.export(); return commit() },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := inferredTable(t, Layout{}, `{"n":1}`)
			w.add(0, `{"n":1.5}`)
			w.onFirstCommit(func(commit func() error) error {
				w.checkColumn("n", "long: 1")
				return around(w, commit)
			})
			w.export()
			w.checkColumn("n", "double: 1 1.5")
			w.checkEachOnce()
		})
	}
}
