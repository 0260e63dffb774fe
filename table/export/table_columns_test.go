package export

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// values returns the numbers and strings of a column, which it finds by its field id as readers do.
func (w *tableWorld) values(name ...string) (values []string) {
	w.t.Helper()
	field := w.table().Schema().Find(name...)
	if field == nil {
		w.t.Fatalf("no column %s in %+v", name, w.table().Schema().Fields)
	}
	_, content := w.listed()
	for _, data := range content {
		file, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
		must(w.t, err)
		rows := make([]parquet.Row, file.NumRows())
		parquet.NewReader(file).ReadRows(rows)
		for _, path := range file.Schema().Columns() {
			leaf, _ := file.Schema().Lookup(path...)
			for _, value := range slices.Concat(rows...) {
				if leaf.Node.ID() == field.ID && value.Column() == leaf.ColumnIndex && !value.IsNull() {
					values = append(values, value.String())
				}
			}
		}
	}
	slices.Sort(values)
	return values
}

// alterColumns changes the schema as another engine would.
func (w *tableWorld) alterColumns(change func(*iceberg.Schema)) {
	var schema iceberg.Schema
	data, _ := json.Marshal(w.table().Schema())
	must(w.t, json.Unmarshal(data, &schema))
	schema.ID++
	change(&schema)
	w.alter(iceberg.TableUpdate{Action: iceberg.AddSchema, Schema: &schema}, iceberg.TableUpdate{Action: iceberg.SetCurrentSchema, SchemaID: &schema.ID})
}

func TestNewFieldsBecomeColumnsAndATableRemembersItsOptions(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	w.add(0, `{"a b":1,"s":{"x":1}}`)
	w.export()
	w.request.Layout = Layout{}
	w.add(0, `{"new":"n","a b":2,"s":{"y":true}}`, `[]`)
	if result := w.export(); result.Rows != 1 || result.Dead != 1 || len(result.Misfits) > 0 {
		t.Errorf("%+v", result)
	}
	same(t, [][]string{w.values("a_b"), w.values("new"), w.values("s", "y")}, [][]string{{"1", "2"}, {"n"}, {"true"}})
	same(t, w.table().Current().Summary[keyDead], "1")
	before := w.keys("")
	w.export()
	same(t, w.keys(""), before)

	w.request.Layout.Maintain = "false"
	w.export()
	w.request.Layout = Layout{}
	same(t, w.export().Layout.Maintain, "false")
	for want, layout := range map[string]Layout{"--schema infer": {Schema: SchemaRaw}, "--partition-by none": {PartitionBy: ByDay}} {
		w.request.Layout = layout
		_, err := w.try(w.bucket)
		rejected(t, err, want+": omit the flag, or export to another table")
	}
}

func TestColumnsFollowWhatOtherEnginesDoToTheSchema(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	w.add(0, `{"renamed":1,"dropped":1,"gone":1,"s":{"x":1}}`)
	w.export()
	w.alterColumns(func(s *iceberg.Schema) {
		s.Find("renamed").Name, s.Find("kafka_offset").Name = "better", "at"
		s.Find("s").Children = append(s.Find("s").Children, iceberg.Field{ID: 100, Name: "day", Type: iceberg.Date})
		s.Fields = slices.DeleteFunc(s.Fields, func(f iceberg.Field) bool {
			return f.Name == "dropped" || f.Name == "gone" || f.Name == "kafka_headers"
		})
		s.Fields = append(s.Fields, iceberg.Field{ID: 101, Name: "small", Type: iceberg.Int}, iceberg.Field{ID: 102, Name: "id", Type: "fixed[16]"})
	})
	w.add(0, `{"renamed":2,"dropped":2,"small":2,"id":"x","at":"y","s":{"day":"1970-01-03"}}`)
	e, plan := w.write()
	w.alterColumns(func(s *iceberg.Schema) { // it must not get the id of a column of the open plan
		s.Fields = append(s.Fields, iceberg.Field{ID: w.table().LastColumnID + 1, Name: "late", Type: iceberg.Long})
	})
	_, err := e.Table.Commit(t.Context(), plan)
	must(t, err)
	for name, want := range map[string]string{
		"better": "1 2", "at": "0 1", "at_2": "y", "dropped": "2", "small": "2", "id": "", "id_2": "x", "s.day": "2", "late": "", "other": "",
	} {
		same(t, name+": "+strings.Join(w.values(strings.Split(name, ".")...), " "), name+": "+want)
	}
	if schema := w.table().Schema(); schema.Find("gone") != nil || schema.Find("kafka_offset") != nil || schema.Find("kafka_headers") == nil {
		t.Errorf("%+v", schema.Fields)
	}
}

func TestAnExistingTableKeepsItsColumnsOrIsRejected(t *testing.T) {
	n, at := iceberg.Field{Name: "n", Type: iceberg.Int}, iceberg.Field{Name: "kafka_timestamp", Type: iceberg.TimestampTZ}
	for want, definition := range map[string]iceberg.Definition{
		"":                                      {Fields: []iceberg.Field{n, at, {Name: "kafka_offset", Type: iceberg.Long, Required: true}}, Partitions: []iceberg.PartitionTerm{{Column: at.Name, Transform: "day"}}},
		"required column r":                     {Fields: []iceberg.Field{{Name: "r", Type: iceberg.Long, Required: true}}},
		"column n is required":                  {Fields: []iceberg.Field{{Name: "n", Type: "fixed[1]", Required: true}}},
		"kafka_offset has the type string":      {Fields: []iceberg.Field{{Name: "kafka_offset", Type: iceberg.String}}},
		`firn.version is "2"`:                   {Fields: []iceberg.Field{n}, Properties: map[string]string{keyVersion: "2"}},
		"firn.columns is corrupt":               {Fields: []iceberg.Field{n}, Properties: map[string]string{keyVersion: "1", keyLayout: "{"}},
		`"0:x" is not PARTITION:OFFSET[:EPOCH:`: {Fields: []iceberg.Field{n}, Properties: map[string]string{keyPlan: "1", keyNext: "0:x"}},
	} {
		w := newTableWorld(t, 1)
		w.request.Layout.Schema = SchemaInfer
		w.add(0, `{"n":1}`, `{"n":3000000000,"m":2}`)
		_, err := catalogOf(w.bucket).Create(t.Context(), definition)
		must(t, err)
		before := w.keys("")
		result, err := w.try(w.bucket)
		if want != "" {
			rejected(t, err, want)
			same(t, w.keys(""), before)
			continue
		}
		must(t, err)
		same(t, []any{w.values("n"), w.values("m"), w.values("other"), result.Files}, []any{[]string{"1"}, []string{"2"}, []string{`{"n":3000000000}`}, 2})
	}
}

func TestAnEmptyTopicMakesATableWhoseKeysAndValuesGetTheirTypeLater(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.PartitionBy = ByDay
	w.export()
	if schema := w.table().Schema(); schema.Find("offset") == nil || schema.Find("value") != nil {
		t.Errorf("%+v", schema.Fields)
	}
	w.add(0, "\xff")
	w.export()
	same(t, []any{w.table().Schema().Find("value").Type, w.values("value")}, []any{iceberg.Binary, []string{"\xff"}})
}

func TestEachFileOfATableByDayHasItsExactDayAndBounds(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.PartitionBy = ByDay
	w.batch(0, record.PlainProducer(), func(b *record.Builder) {
		for _, timestamp := range []int64{0, columns.NoTimestamp, -2, millisPerDay - 1, -millisPerDay, -millisPerDay - 1, year10000, 1 << 62} {
			b.Append(timestamp, nil, nil)
		}
	})
	same(t, w.export().Dead, int64(1))
	files, _ := w.listed()
	id := w.table().Schema().Find("timestamp").ID
	var got []string
	for _, file := range files {
		day := "null"
		if value := file.Values.Split()[0]; value.Kind != iceberg.NullKind {
			day = fmt.Sprint(value.Number)
		}
		got = append(got, fmt.Sprintf("%s: %d rows, %d null", day, file.Rows, file.NullCounts[id]))
		if day == "-1" {
			same(t, [][]byte{file.Lower[id], file.Upper[id]}, [][]byte{iceberg.LongBound(-millisPerDay * 1000), iceberg.LongBound(-2000)})
		}
	}
	slices.Sort(got)
	same(t, got, []string{"-1: 2 rows, 0 null", "-2: 1 rows, 0 null", "0: 2 rows, 0 null", "2932897: 1 rows, 0 null", "null: 1 rows, 1 null"})
}

func TestTheTableDocumentsOfVersionOne(t *testing.T) {
	const path = "testdata/table-v1.golden"
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 2)
		w.request.Layout.PartitionBy = ByDay
		w.add(0, "a")
		w.elect(3, 1)
		w.add(0, "b")
		_, plan := w.write()
		plan.ID, plan.Table.UUID, plan.Table.Diverged = "01", "02", []Range{{From: 1, To: 2}}
		plan.Epochs = nil // they are optional, and have a test of their own
		var change iceberg.Change
		plan.describe(&change, new(iceberg.Table), Totals{Dead: 1, Gaps: []Range{sized(1, 2, 3, 0)}})
		file := iceberg.DataFile{
			Path: "s3://lake/t/data/01-0-0-1.parquet", Rows: 1, Size: 3, ReceiptDay: new(int32(4)), ValueCounts: map[int]int64{5: 1},
			NullCounts: map[int]int64{5: 0}, Lower: map[int][]byte{5: {6}}, Upper: map[int][]byte{5: {7}},
		}
		got, err := json.MarshalIndent(map[string]any{
			openPlanKey(""): plan, "summary": change.Summary, "properties": change.Properties,
			receiptKey(plan, plan.Ranges()[0]): receipt{Sizes: map[string]int64{"data/01-0-0-1.parquet": 3}, DataFiles: []iceberg.DataFile{file}},
		}, "", " ")
		must(t, err)
		golden.Check(t, path, string(got))

		var stored struct{ Properties map[string]string }
		must(t, json.Unmarshal(got, &stored))
		w.alter(iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: stored.Properties})
		w.add(0, "c")
		w.export()
		same(t, w.rows(), []string{"0/2"})
	})
}
