package typed

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/typed/typedtest"
)

func oneField(kind string) string { return typedtest.Record(`{"name":"f","type":` + kind + `}`) }

func withLogicalType(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

func debezium(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"connect.name":"io.debezium.time.%s"}`, kind, name)
}

func decimal(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

func rat(text string) *big.Rat {
	r, _ := new(big.Rat).SetString(text)
	return r
}

func varint(n int64) string { return string(binary.AppendVarint(nil, n)) }

func TestAvroTypes(t *testing.T) {
	moment := time.Date(2013, 1, 31, 10, 0, 0, 5e6, time.UTC)
	for _, c := range []struct {
		kind        string
		value       any
		column, row string
	}{
		{`"int"`, math.MinInt32, "int", "-2147483648"},
		{`"long"`, math.MaxInt64, "long", "9223372036854775807"},
		{`"float"`, float32(0.1), "float", "0.1"},
		{`"bytes"`, []byte{0, 255}, "binary", `"AP8="`},
		{`["string","null"],"default":"x"`, nil, "string", "null"},
		{`{"type":"enum","name":"E","symbols":["A","B"]}`, "B", "string", `"B"`},
		{`["null","long","string"]`, "a", "json", `"\"a\""`},
		{`["null","Row"]`, object{"f": object{"f": nil}}, "json", `"{\"f\":{}}"`},
		{`[{"type":"record","name":"n.A","fields":[]},{"type":"record","name":"n.B","fields":[]}]`, object{"n.B": object{}}, "json", `"{\"n.B\":{}}"`},
		{decimal(9, 2), rat("-12.34"), "decimal(9,2)", "-12.34"},
		{decimal(20, 2), rat("-12.34"), "decimal(20,2)", "-12.34"},
		{decimal(38, 1), rat("-123456789012345678901234567890.5"), "decimal(38,1)", "-123456789012345678901234567890.5"},
		{decimal(50, 2), rat("0.05"), "string", `"0.05"`},
		{`{"type":"fixed","name":"D","size":16,"logicalType":"decimal","precision":12,"scale":1}`, rat("-0.5"), "decimal(12,1)", "-0.5"},
		{withLogicalType("bytes", "big-decimal"), rat("1.25"), "string", `"1.25"`},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, [16]byte{1, 15: 255}, "string", `"01000000-0000-0000-0000-0000000000ff"`},
		{`{"type":"fixed","name":"U","size":12,"logicalType":"duration"}`, [12]byte{1, 4: 2, 8: 3}, "struct<months:long days:long milliseconds:long>", `{"months":1,"days":2,"milliseconds":3}`},
		{withLogicalType("int", "date"), -1, "date", `"1969-12-31"`},
		{withLogicalType("int", "time-millis"), time.Hour, "time", `"01:00:00"`},
		{withLogicalType("long", "time-micros"), int64(-1), "time", `null {"f":-1}`},
		{withLogicalType("long", "timestamp-millis"), moment, "timestamp", `"2013-01-31T10:00:00.005Z"`},
		{withLogicalType("long", "timestamp-millis"), int64(1) << 61, "timestamp", `null {"f":"73071226-02-26T19:48:13.952Z"}`},
		{withLogicalType("long", "timestamp-nanos"), int64(-1), "timestamp", `"1969-12-31T23:59:59.999999Z" {"f":"1969-12-31T23:59:59.999999999Z"}`},
		{withLogicalType("long", "local-timestamp-micros"), moment, "local_timestamp", `"2013-01-31T10:00:00.005"`},
		{withLogicalType("string", "date"), "x", "string", `"x"`},
		{debezium("long", "Timestamp"), moment.UnixMilli(), "local_timestamp", `"2013-01-31T10:00:00.005"`},
		{debezium("long", "MicroTimestamp"), moment.UnixMicro(), "local_timestamp", `"2013-01-31T10:00:00.005"`},
		{debezium("string", "ZonedTimestamp"), "2013-01-31T11:00:00+01:00", "timestamp", `"2013-01-31T10:00:00Z"`},
		{debezium("string", "ZonedTimestamp"), "infinity", "timestamp", `null {"f":"infinity"}`},
		{debezium("string", "IsoDate"), "2013-01-31Z", "date", `"2013-01-31"`},
		{`{"type":"bytes","logicalType":"decimal","precision":64,"scale":2,"connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`, rat("1.25"), "decimal(38,2)", "1.25"},
		{`{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data","fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`, object{"scale": 3, "value": []byte{255}}, "string", `"-0.001"`},
	} {
		var tb table
		value := tb.Avro(subject, oneField(c.kind))(object{"f": c.value})
		equal(t, tb.plan(value), "f:"+c.column)
		equal(t, tb.write(value), c.row)
		equal(t, tb.misfits == "f=1", strings.HasPrefix(c.row, "null "))
	}
}

func TestAChangedTypeKeepsItsValueOrGoesToOther(t *testing.T) {
	inner := func(kind string) string {
		return `{"type":"record","name":"I","fields":[{"name":"x","type":` + kind + `}]}`
	}
	list := func(kind string) string { return `{"type":"array","items":` + kind + `}` }
	for _, c := range []struct {
		old, new     string
		value        any
		table, plain string
	}{
		{`"int"`, `"long"`, 1 << 40, "1099511627776", `null {"f":1099511627776}`},
		{`"float"`, `"double"`, 0.1, "0.1", `null {"f":0.1}`},
		{`"double"`, `"float"`, float32(0.5), "0.5", ""},
		{`"double"`, `"long"`, 1<<53 + 1, `null {"f":9007199254740993}`, ""},
		{`"float"`, `"int"`, 1<<24 + 1, `null {"f":16777217}`, ""},
		{`"string"`, `"bytes"`, []byte("a"), `"a"`, ""},
		{`"string"`, `"bytes"`, []byte{255}, `null {"f":"/w=="}`, ""},
		{`"string"`, `["string","int"]`, 1, `null {"f":1}`, ""},
		{decimal(3, 1), decimal(30, 1), rat("-100"), "-100.0", `null {"f":"-100.0"}`},
		{decimal(5, 1), decimal(5, 2), rat("1.5"), "1.5", ""},
		{decimal(5, 1), decimal(5, 2), rat("1.25"), `null {"f":"1.25"}`, ""},
		{withLogicalType("long", "timestamp-millis"), withLogicalType("long", "timestamp-micros"), 1, `"1970-01-01T00:00:00.000001Z"`, ""},
		{withLogicalType("long", "timestamp-millis"), `"long"`, 1, `null {"f":1}`, ""},
		{withLogicalType("long", "timestamp-millis"), debezium("long", "Timestamp"), 0, `null {"f":"1970-01-01T00:00:00"}`, ""},
		{list(`"int"`), list(`"long"`), []int{1, 1 << 31}, "[1,2147483648]", `[1,null] {"f":[1,2147483648]}`},
		{inner(`"int"`), inner(`"long"`), object{"x": 1 << 31}, `{"x":2147483648}`, `{"x":null} {"f":{"x":2147483648}}`},
		{list(`"int"`), `"int"`, 1, `null {"f":1}`, ""},
	} {
		for _, tb := range []*table{{}, {plain: true}} {
			tb.plan(tb.Avro(subject, oneField(`["null",`+c.old+`]`))(object{"f": nil}))
			value, want := tb.Avro(subject, oneField(c.new))(object{"f": c.value}), c.table
			tb.plan(value)
			if tb.plain && c.plain != "" {
				want = c.plain
			}
			equal(t, tb.write(value), want)
			equal(t, tb.misfits != "", strings.Contains(want, "null"))
		}
	}
}

func TestAnAliasKeepsItsColumn(t *testing.T) {
	var tb table
	v1 := tb.Avro(subject, typedtest.Record(`{"name":"a","type":"int"}`))(object{"a": 1})
	tb.plan(v1)
	v2 := tb.Avro(subject, typedtest.Record(`{"name":"n","type":"int"},{"name":"b","aliases":["a"],"type":"int"}`))(object{"n": 9, "b": 2})
	equal(t, tb.write(v2, v1), "2 {\"n\":9}\n1")
	equal(t, tb.misfits, "n=1")
	equal(t, tb.plan(v1), "a:int n:int")

	// The alias is gone, and then its name returns for another field.
	v3 := tb.Avro(subject, typedtest.Record(`{"name":"b","type":"int"}`))(object{"b": 3})
	v4 := tb.Avro(subject, typedtest.Record(`{"name":"a","type":"int"},{"name":"b","type":"int"}`))(object{"a": 8, "b": 4})
	equal(t, tb.write(v4), `4 null {"a#2":8}`)
	for _, want := range []string{"a:int n:int a_2:int", "b:int n:int a:int"} {
		equal(t, tb.plan(v4), want)
		equal(t, tb.plan(v1), want)
		equal(t, tb.write(v1, v2, v3, v4, v1), "1 null null\n2 9 null\n3 null null\n4 null 8\n1 null null")
		tb.columns = nil // a new table has the newest names
	}
}

func TestAvroReferencesAndValuesThatAreNoRecords(t *testing.T) {
	var tb table
	tb.Add("point", "", `{"type":"record","name":"Point","namespace":"geo","fields":[{"name":"x","type":{"type":"enum","name":"E","symbols":["A"]}},{"name":"y","type":"E"}]}`)
	value := tb.Add(subject, "", `{"type":"map","values":"geo.Point"}`, schema.Reference{Name: "geo.Point", Subject: "point", Version: 1}) +
		varint(-1) + varint(4) + "\x02k\x00\x00" + varint(1) + "\x02k\x00\x00" + varint(0)
	equal(t, tb.plan(value), "value:map<key:string value:struct<x:string y:string>>")
	equal(t, tb.write(value), `{"k":{"x":"A","y":"A"}}`)
	equal(t, tb.write(tb.Add("raw", "", `"bytes"`)+"abc"), `null {"value":"YWJj"}`)
}

func TestMalformedAvroIsADeadLetter(t *testing.T) {
	doubling := `{"type":"record","name":"R0","fields":[{"name":"a","type":"null"}]}`
	for i := range 40 {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, doubling, i)
	}
	for _, c := range [][3]string{
		{`"string"`, varint(1 << 60), "truncated"},
		{`"string"`, varint(-1), "truncated"},
		{`"string"`, "\x02\xff", "UTF-8"},
		{`"long"`, strings.Repeat("\xff", 9) + "\x02", "truncated"},
		{`"int"`, varint(1 << 31), "out of range"},
		{`"int"`, "\x00\x00", "trailing"},
		{`"boolean"`, "\x02", "out of range"},
		{`["null","int"]`, varint(-1), "out of range"},
		{`{"type":"array","items":"null"}`, varint(1<<60) + "\x00", "too large"},
		{`{"type":"array","items":"null"}`, varint(math.MinInt64) + "\x00\x00", "too large"},
		{`{"type":"array","items":"null"}`, strings.Repeat(varint(10_000), 100) + "\x00", "too large"},
		{`["null","Row"]`, strings.Repeat("\x02", 5000) + "\x00", "too deeply"},
		{decimal(9, 2), varint(1<<20) + strings.Repeat("x", 1<<20), "too large"},
		{doubling, "", "too large"},
		{`"Missing"`, "", "Missing"},
	} {
		var tb table
		tb.rejects(t, tb.Add(subject, "", oneField(c[0]))+c[1], c[2])
	}
}

// drawAvro returns a random type, and a generator of its values.
func drawAvro(t *rapid.T, depth int, names *int) (string, *rapid.Generator[any]) {
	var kind string
	var values *rapid.Generator[any]
	switch rapid.IntRange(max(depth-3, 0)*3, 7).Draw(t, "kind") {
	case 0:
		kind, values = drawAvro(t, depth+1, names)
		kind, values = `{"type":"array","items":`+kind+`}`, rapid.SliceOfN(values, 0, 3).AsAny()
	case 1:
		kind, values = drawAvro(t, depth+1, names)
		kind, values = `{"type":"map","values":`+kind+`}`, rapid.MapOfN(rapid.String(), values, 0, 3).AsAny()
	case 2:
		a, as := drawAvro(t, depth+1, names)
		b, bs := drawAvro(t, depth+1, names)
		*names++
		kind = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":%s}]}`, *names, a, b)
		values = rapid.Custom(func(t *rapid.T) any { return object{"a": as.Draw(t, "a"), "b": bs.Draw(t, "b")} })
	case 3:
		kind, values = `"long"`, rapid.Int64().AsAny()
	case 4:
		kind, values = `"string"`, rapid.String().AsAny()
	case 5:
		kind, values = `"double"`, rapid.Float64Range(-1e300, 1e300).AsAny()
	case 6:
		kind, values = `"boolean"`, rapid.Bool().AsAny()
	default:
		kind, values = `"int"`, rapid.Int32().AsAny()
	}
	if rapid.Bool().Draw(t, "optional") {
		return `["null",` + kind + `]`, rapid.OneOf(values, rapid.Just[any](nil))
	}
	return kind, values
}

func parsed(text []byte) (value any) {
	must(0, json.Unmarshal(text, &value))
	return value
}

func TestRandomAvroValuesReachTheFileUnchanged(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var tb table
		kind, generator := drawAvro(t, 0, new(int))
		encode, values := tb.Avro(subject, oneField(kind)), rapid.SliceOfN(generator, 1, 5).Draw(t, "values")
		var records []string
		for _, value := range values {
			records = append(records, encode(object{"f": value}))
		}
		tb.plan(records[0])
		got := "[" + strings.ReplaceAll(tb.write(records...), "\n", ",") + "]"
		if diff := cmp.Diff(parsed(must(json.Marshal(values))), parsed([]byte(got))); diff != "" {
			t.Fatal(kind, diff)
		}
	})
}
