package export

import (
	"reflect"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

func (w *tableWorld) createAsOwner(fields ...iceberg.Field) {
	_, err := catalogOf(w.bucket).Create(w.t.Context(), iceberg.Definition{Fields: fields})
	must(w.t, err)
}

func (w *tableWorld) checkJoined(want map[string]string) {
	w.t.Helper()
	for name, values := range want {
		same(w.t, name+": "+strings.Join(w.values(strings.Split(name, ".")...), " "), name+": "+values)
	}
}

func TestTheOwnersColumnsTakeFieldsInAnyLetterCase(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	long := func(name string) iceberg.Field { return iceberg.Field{Name: name, Type: iceberg.Long} }
	w.createAsOwner(long("order_id"), long("exact"), long("later"), long("kafka_timestamptype"),
		iceberg.Field{Name: "to", Type: iceberg.Struct, Children: []iceberg.Field{long("zip_code")}})
	w.add(0, `{"ORDER_ID":1,"EXACT":2,"exact":3,"To":{"Zip-Code":4}}`)
	w.export()
	w.checkNoted("they stay null: later", true)
	w.checkNoted("the field EXACT gets the new column EXACT_2", true)
	w.add(0, `{"ORDER_ID":5,"Later":6}`)
	w.export()
	w.checkJoined(map[string]string{
		"order_id": "1 5", "exact": "3", "EXACT_2": "2", "to.zip_code": "4", "later": "6", "kafka_timestamptype": "0 0", "other": "",
	})
}

func TestARecordWithoutARequiredValueIsADeadLetter(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	w.createAsOwner(iceberg.Field{Name: "n", Type: iceberg.Long, Required: true}, iceberg.Field{
		Name: "l", Type: iceberg.List, Children: []iceberg.Field{{Name: "element", Type: iceberg.Long, Required: true}},
	})
	w.export()
	w.add(0, `{"n":1}`, `{"l":[7]}`, `{"n":"x"}`, `{"n":2,"l":[8,null]}`, `{"n":3,"l":[]}`, `{"n":4,"l":[5,6]}`)
	result := w.export()
	same(t, []any{result.Dead, len(result.Misfits)}, []any{int64(3), 0})
	w.checkJoined(map[string]string{"n": "1 3 4", "l.element": "5 6"})
	w.checkEachOnce()
}

func TestAvroFillsTheOwnersUUIDAndTimesCanBeText(t *testing.T) {
	for kind, want := range map[string]string{"time": "32400500000", timeAsText: "09:00:00.5", "": "09:00:00.5"} {
		w := newTableWorld(t, 1)
		encode := w.useRegistry().Avro("t-value", typedtest.Record(`{"name":"ID","type":"string"},`+
			`{"name":"opens","type":{"type":"int","logicalType":"time-millis"}}`))
		w.createAsOwner(iceberg.Field{Name: "id", Type: iceberg.UUID, Required: true})
		for _, w.request.Layout.TimeOfDay = range []string{kind, ""} {
			w.add(0, encode(fields{"ID": "61616161-6262-6363-6464-6A6a6A6a6A6a", "opens": 32400500}))
			w.export()
		}
		w.checkJoined(map[string]string{"id": "aaaabbccddjjjjjj aaaabbccddjjjjjj", "opens": want + " " + want, "other": ""})
		w.checkNoted("Spark cannot read", kind == "time")
	}
}

func TestKeysThatOnlySeemToHaveASchemaAreBytes(t *testing.T) {
	for _, key := range []string{typedtest.Prefix(1) + "\x02a" + "\x00\x00\x01\x8b\xcf\xe6\x04\x40", "\x00\x00\x00\x00\x3b\x9a\xca\x00"} {
		w := newKeyedWorld(t, 1)
		registry := w.useRegistry()
		registry.Avro("t-key", `"string"`)
		w.put(0, key, registry.Avro("t-value", `"long"`)(7))
		w.export()
		w.checkJoined(map[string]string{"kafka_key": key, "value": "7"})
	}
}

func TestEveryOptionChangesTheLayout(t *testing.T) {
	for _, option := range tableoption.All() {
		var layout Layout
		values := append(option.Choices, option.Initial)
		if option.List {
			values[0] = "a=long"
		}
		must(t, layout.Set(option.Name, values[0]))
		if reflect.DeepEqual(layout.or(Layout{}), Layout{}) {
			t.Errorf("%s has no effect", option.Name)
		}
	}
}

func TestPropertiesAreSetAndRemovedWithoutNewRecords(t *testing.T) {
	w := newTableWorld(t, 1)
	for _, step := range [][2]string{{"a=1,b=2", "12"}, {"", "12"}, {"a=,b=3", "3"}} {
		must(t, w.request.Layout.Set(tableoption.Properties, step[0]))
		w.export()
		same(t, w.table().Properties["a"]+w.table().Properties["b"], step[1])
	}
	before := w.keys("")
	w.export()
	same(t, w.keys(""), before)
}

func TestAnExistingTimeColumnBecomesTextInItsPartitions(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.PartitionBy = "n"
	encode := w.useRegistry().Avro("t-value", typedtest.Record(`{"name":"n","type":"int"},`+
		`{"name":"opens","type":{"type":"int","logicalType":"time-millis"}}`))
	for n, kind := range []string{"time", timeAsText} {
		w.request.Layout.TimeOfDay = kind
		w.add(0, encode(fields{"n": n, "opens": 32400500}))
		w.export()
	}
	w.checkJoined(map[string]string{"opens": "09:00:00.5 09:00:00.5", "other": ""})
	same(t, w.partitions(), []string{"0: 1", "1: 1"})
}

const timeOfDayField = `{"name":"opens","type":{"type":"int","logicalType":"time-millis"}}`

func TestANewDestinationStoresATimeOfDayAsText(t *testing.T) {
	for _, plain := range []bool{false, true} {
		w := newTableWorld(t, 1)
		w.plain = plain
		w.add(0, w.useRegistry().Avro("t-value", typedtest.Record(timeOfDayField))(fields{"opens": 32400500}))
		w.export()
		var got []string
		for _, file := range w.files(".parquet") {
			for _, row := range rowsOf[struct {
				Opens string `parquet:"opens,optional"`
			}](t, file) {
				got = append(got, row.Opens)
			}
		}
		same(t, got, []string{"09:00:00.5"})
		w.checkNoted("Spark cannot read", false)
	}
}

// Release 0.8 stored the option only if the user had set it.
func TestATableWithoutTheOptionKeepsItsTimeColumns(t *testing.T) {
	w := newTableWorld(t, 1)
	record := w.useRegistry().Avro("t-value", typedtest.Record(timeOfDayField))(fields{"opens": 32400500})
	w.request.Layout.TimeOfDay = "time"
	w.add(0, record)
	w.export()
	layout := layoutOf(w.table())
	layout.TimeOfDay, w.request.Layout.TimeOfDay = "", ""
	_, err := iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), layout.stored())
	must(t, err)
	w.add(0, record)
	w.export()
	w.checkJoined(map[string]string{"opens": "32400500000 32400500000", "other": ""})
}

func TestTheOwnersTimeColumnIsFilledByDefault(t *testing.T) {
	for _, schema := range []string{SchemaRegistry, SchemaConnect} {
		w := newTableWorld(t, 1)
		record := `{"schema":{"type":"struct","fields":[{"field":"opens","type":"int64",` +
			`"name":"io.debezium.time.MicroTime"}]},"payload":{"opens":32400500000}}`
		if schema == SchemaRegistry {
			record = w.useRegistry().Avro("t-value", typedtest.Record(timeOfDayField))(fields{"opens": 32400500})
		}
		w.request.Layout.Schema = schema
		w.createAsOwner(iceberg.Field{Name: "opens", Type: iceberg.Time})
		for range 2 {
			w.add(0, record)
			w.export()
		}
		w.checkJoined(map[string]string{"opens": "32400500000 32400500000", "other": ""})
		w.checkColumn("opens_2", "missing")
	}
}
