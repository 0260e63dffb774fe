package connect

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

func wrap(fields, payload string) string {
	return `{"schema":{"type":"struct","fields":[` + fields + `]},"payload":` + payload + `}`
}

func decode(t *testing.T, d *Decoder, key, value string) *Event {
	t.Helper()
	event, err := d.Decode(&columns.Record{Key: []byte(key), Value: []byte(value)})
	if err != nil {
		t.Fatalf("%s: %v", value, err)
	}
	return event
}

func describe(schema columns.Schema) string {
	var parts []string
	for _, c := range schema {
		switch part := c.Name + ":" + string(c.Type); {
		case c.Holds != "":
		case c.Type == columns.Decimal:
			parts = append(parts, fmt.Sprintf("%s(%d,%d)", part, c.Precision, c.Scale))
		case len(c.Children) > 0:
			parts = append(parts, part+"<"+describe(c.Children)+">")
		default:
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, " ")
}

func merge(t *testing.T, before columns.Schema, widen bool, versions ...string) columns.Schema {
	t.Helper()
	var sample Sample
	for _, fields := range versions {
		sample.See(decode(t, &Decoder{Schemas: true}, "", wrap(fields, "{}")))
	}
	if before == nil {
		before = columns.Typed(columns.String)
	}
	schema := before.Merge(sample.Fields(), widen)
	if err := schema.Check(); err != nil {
		t.Fatal(err)
	}
	return schema
}

const (
	decimal  = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":`
	variable = `"type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[{"type":"int32","field":"scale"},{"type":"bytes","field":"value"}]`
)

func TestEachTypeGetsItsColumnAndFitsIt(t *testing.T) {
	named := func(kind, name string) string { return fmt.Sprintf(`"type":%q,"name":%q`, kind, name) }
	kafka := func(kind, name string) string { return named(kind, "org.apache.kafka.connect.data."+name) }
	debezium := func(kind, name string) string { return named(kind, "io.debezium.time."+name) }
	for _, c := range []struct {
		schema, value, column, plain string
		misfit                       bool
	}{
		{`"type":"int8"`, `-7`, "int", `-7`, false},
		{`"type":"int64","default":5`, `null`, "long", `null`, false},
		{`"type":"float"`, `"NaN"`, "float", `"NaN"`, false},
		{`"type":"double"`, `"-Infinity"`, "double", `"-Infinity"`, false},
		{`"type":"double"`, `2.82879384806159008E17`, "double", `2.82879384806159e+17`, false},
		{`"type":"bytes"`, `"AP8="`, "binary", `"AP8="`, false},
		{named("string", "com.example.Unknown"), `"x"`, "string", `"x"`, false},
		{decimal + `{"scale":"2","connect.decimal.precision":"10"}`, `"BNI="`, "decimal(10,2)", `"12.34"`, false},
		{decimal + `{"scale":"4"}`, `"+w=="`, "decimal(38,4)", `"-0.0005"`, false},
		{decimal + `{"scale":"0"}`, `"gA=="`, "decimal(38,0)", `"-128"`, false},
		{decimal + `{"scale":"2"}`, `12.30`, "decimal(38,2)", `"12.30"`, false},
		{decimal + `{"scale":"-2","connect.decimal.precision":"3"}`, `"DA=="`, "decimal(5,0)", `"12E2"`, false},
		{decimal + `{"scale":"5","connect.decimal.precision":"3"}`, `"DA=="`, "decimal(5,5)", `"0.00012"`, false},
		{decimal + `{"scale":"1","connect.decimal.precision":"65"}`, `"DA=="`, "string", `"1.2"`, false},
		{decimal + `{"scale":"2"}`, `"not base64"`, "decimal(38,2)", `"not base64"`, true},
		{variable, `{"scale":3,"value":"BNI="}`, "string", `"1.234"`, false},
		{variable, `{"scale":3}`, "string", `{"scale":3}`, true},
		{kafka("int32", "Date"), `-1`, "date", `"1969-12-31"`, false},
		{kafka("int32", "Time"), `3600001`, "time", `"01:00:00.001"`, false},
		{kafka("int64", "Timestamp"), `-1`, "timestamp", `"1969-12-31T23:59:59.999Z"`, false},
		{debezium("int32", "Date"), `15736`, "date", `"2013-01-31"`, false},
		{debezium("int32", "Time"), `1000`, "time", `"00:00:01"`, false},
		{debezium("int64", "MicroTime"), `86399999999`, "time", `"23:59:59.999999"`, false},
		{debezium("int64", "MicroTime"), `86400000000`, "time", `86400000000`, true},
		{debezium("int64", "NanoTime"), `1000`, "time", `"00:00:00.000001"`, false},
		{debezium("int64", "Timestamp"), `1359626400123`, "local_timestamp", `"2013-01-31T10:00:00.123"`, false},
		{debezium("int64", "MicroTimestamp"), `1359626400123456`, "local_timestamp", `"2013-01-31T10:00:00.123456"`, false},
		{debezium("int64", "MicroTimestamp"), `9223372036825200000`, "local_timestamp", `"294247-01-10T04:00:25.2"`, true},
		{debezium("int64", "NanoTimestamp"), `1359626400123456000`, "local_timestamp", `"2013-01-31T10:00:00.123456"`, false},
		{debezium("string", "ZonedTimestamp"), `"2013-01-31T10:00:00.123456Z"`, "timestamp", `"2013-01-31T10:00:00.123456Z"`, false},
		{debezium("string", "IsoDate"), `"2013-01-31Z"`, "date", `"2013-01-31"`, false},
		{debezium("string", "IsoTime"), `"10:00:00.5Z"`, "time", `"10:00:00.5"`, false},
		{debezium("string", "IsoTimestamp"), `"2013-01-31T10:00:00Z"`, "local_timestamp", `"2013-01-31T10:00:00"`, false},
		{`"type":"array","items":{` + kafka("int32", "Date") + `}`, `[ 0 , null ]`, "list<element:date>", `["1970-01-01",null]`, false},
		{`"type":"array","items":{` + kafka("int32", "Date") + `}`, `[ ]`, "list<element:date>", `[]`, false},
		{`"type":"map","keys":{"type":"string"},"values":{` + kafka("int32", "Date") + `}`, `{"a":1}`, "map<key:string value:date>", `{"a":"1970-01-02"}`, false},
		{`"type":"map","keys":{"type":"int32"},"values":{"type":"string"}`, `[[1,"a"],[2,null]]`, "map<key:string value:string>", `{"1":"a","2":null}`, false},
		{`"type":"map","keys":{"type":"int32"},"values":{"type":"string"}`, `[[1,"a"],2]`, "map<key:string value:string>", `[[1,"a"],2]`, true},
		{`"type":"struct","fields":[{"field":"a b",` + kafka("int32", "Date") + `}]`, `{"a\u0020b":0}`, "struct<a_b:date>", `{"a\u0020b":"1970-01-01"}`, false},
	} {
		fields := `{"field":"f",` + c.schema + `}`
		schema := merge(t, nil, false, fields)
		event := decode(t, &Decoder{Schemas: true}, "", wrap(fields, `{"f":`+c.value+`}`))
		rows := columns.NewRows(schema, "t")
		if err := rows.Add(&event.Record); err != nil {
			t.Fatal(err)
		}
		misfits := rows.TakeMisfits()
		if describe(schema) != "f:"+c.column || string(event.Record.Value) != `{"f":`+c.plain+`}` || c.misfit != (len(misfits) > 0) {
			t.Errorf("%s, %s: got %s, %s, misfits %v", c.schema, c.value, describe(schema), event.Record.Value, misfits)
		}
		if bits := rows.Leaves[0].Cells[0].Bits; c.value == `"-Infinity"` && !math.IsInf(math.Float64frombits(bits), -1) {
			t.Errorf("-Infinity has the bits %x", bits)
		}
	}
}

func TestEvolution(t *testing.T) {
	const (
		first = `{"field":"n","type":"int32"},{"field":"f","type":"float"},{"field":"gone","type":"string"},` +
			`{"field":"d",` + decimal + `{"scale":"2","connect.decimal.precision":"5"}},` +
			`{"field":"l","type":"array","items":{"type":"struct","fields":[{"field":"a","type":"int32"}]}}`
		second = `{"field":"N","type":"boolean"},{"field":"n","type":"int64"},{"field":"f","type":"double"},` +
			`{"field":"d",` + decimal + `{"scale":"4","connect.decimal.precision":"12"}},` +
			`{"field":"l","type":"array","items":{"type":"struct","fields":[{"field":"b","type":"int32"}]}}`
		retyped = `{"field":"n","type":"string"},{"field":"empty","type":"struct","fields":[]}`
	)
	before := merge(t, nil, true, first)
	for name, c := range map[string]struct {
		got  columns.Schema
		want string
	}{
		"a table":        {merge(t, before, true, second), "n:long f:double gone:string d:decimal(10,2) l:list<element:struct<a:int b:int>> N_2:boolean"},
		"a directory":    {merge(t, before, false, second), "n:int f:float gone:string d:decimal(5,2) l:list<element:struct<a:int b:int>> N_2:boolean"},
		"one sample":     {merge(t, nil, false, first, second, first), "n:long f:double gone:string d:decimal(12,4) l:list<element:struct<a:int b:int>> N_2:boolean"},
		"another type":   {merge(t, before, true, retyped), describe(merge(t, nil, true, first))},
		"the newer type": {merge(t, nil, true, `{"field":"n","type":"int32"}`, retyped), "n:string"},
	} {
		if got := describe(c.got); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestAChangedTypeGivesNoWrongValue(t *testing.T) {
	const text, data, money = `"type":"string"`, `"type":"bytes"`, decimal + `{"scale":"0"}`
	list := func(items string) string { return `"type":"array","items":{` + items + `}` }
	for _, c := range []struct {
		column, record, value string
		fits                  bool
	}{
		{text, data, `"AP8="`, false},
		{data, text, `"abcd"`, false},
		{money, data, `"1234"`, false},
		{data, money, `"BNI="`, false},
		{list(text), list(data), `["AP8="]`, false},
		{`"type":"map","keys":{` + text + `},"values":{` + text + `}`, `"type":"struct","fields":[{"field":"a",` + data + `}]`, `{"a":"AP8="}`, false},
		{`"type":"float"`, `"type":"double"`, `0.123456789012`, false},
		{`"type":"float"`, `"type":"int32"`, `16777217`, false},
		{`"type":"float"`, `"type":"double"`, `0.5`, true},
		{`"type":"float"`, `"type":"float"`, `0.1`, true},
		{list(data), list(data), `["AP8="]`, true},
	} {
		d, rows := &Decoder{Schemas: true}, columns.NewRows(merge(t, nil, false, `{"field":"f",`+c.column+`}`), "t")
		for _, event := range []string{wrap(`{"field":"f",`+c.column+`}`, `{}`), wrap(`{"field":"f",`+c.record+`}`, `{"f":`+c.value+`}`)} {
			if err := rows.Add(&decode(t, d, "", event).Record); err != nil {
				t.Fatal(err)
			}
		}
		if misfits := rows.TakeMisfits(); c.fits != (len(misfits) == 0) {
			t.Errorf("%s of %s in a column of %s: misfits %v", c.value, c.record, c.column, misfits)
		}
	}
}

func TestColumnsAreLimited(t *testing.T) {
	deep := `{"field":"deep",` + strings.Repeat(`"type":"array","items":{`, 20) + `"type":"int32"` + strings.Repeat("}", 21)
	fields := []string{deep}
	for i := range 2600 {
		fields = append(fields, fmt.Sprintf(`{"field":"m%d","type":"map","keys":{"type":"string"},"values":{"type":"int32"}}`, i))
	}
	got := describe(merge(t, nil, true, strings.Join(fields, ",")))
	if strings.Count(got, "list") != 8 || !strings.Contains(got, "element:json") || strings.Count(got, "map") != 2499 {
		t.Errorf("got %.200s with %d maps", got, strings.Count(got, "map"))
	}
}

func TestKeyIsItsPayload(t *testing.T) {
	d := &Decoder{Schemas: true}
	for key, want := range map[string]string{
		wrap(`{"field":"id","type":"int32"}`, `{"id":1}`):                `{"id":1}`,
		wrap(`{"field":"id","type":"int64"}`, `{ "id": 1 }`):             `{"id":1}`,
		`{"payload":"a","schema":{"type":"string"}}`:                     `"a"`,
		`{"schema":null,"payload":null}`:                                 "",
		`plain "payload"`:                                                `plain "payload"`,
		`{"schema":"public","payload":1,"id":2}`:                         `{"schema":"public","payload":1,"id":2}`,
		wrap(`{"field":"id",`+decimal+`{"scale":"0"}}`, `{"id":"BNI="}`): `{"id":"1234"}`,
	} {
		for range 2 { // the second time its schema is known
			if got := decode(t, d, key, wrap("", "{}")).Record.Key; string(got) != want || want == "" && got != nil {
				t.Errorf("%s: got %q, want %q", key, got, want)
			}
		}
	}
}

func TestDebeziumEvents(t *testing.T) {
	const after = `{"field":"after","type":"struct","fields":[{"field":"d","type":"int32","name":"io.debezium.time.Date"}]}`
	d := &Decoder{Debezium: true}
	for value, want := range map[string]string{
		`{"op":"c","after":{"a":1},"ts_ms":1,"ts_us":1002,"ts_ns":1002003}`: `{"a":1} false [] 1002003`,
		`{"after":{"a":1},"op":"r","ts_ms":1}`:                              `{"a":1} false [] 1000000`,
		wrap(after, `{"op":"u","before":{"d":1},"after":{"d":0}}`):          `{"d":"1970-01-01"} false [] 0`,
		`{"op":"d","before":{"a":1},"after":null}`:                          ` false [] 0`,
		`{"schema":null,"payload":null}`:                                    ` false [] 0`,
		`{"op":"t"}`:                                                        ` true [] 0`,
	} {
		e := decode(t, d, "k", value)
		if got := fmt.Sprintf("%s %v %v %d", e.Record.Value, e.Truncate, e.Unavailable, e.Processed); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
	numbers := strings.ReplaceAll(fmt.Sprintf("%d", []byte(strings.Trim(placeholder, `"`))), " ", ", ")
	e := decode(t, d, "k", `{"op":"u","after":{"text":`+placeholder+`,"bytes":`+base64Placeholder+`,"texts":[`+placeholder+
		`],"numbers":`+numbers+`,"some":[`+placeholder+`,"x"],"more":"__debezium_unavailable_value!"}}`)
	if !slices.Equal(e.Unavailable, []string{"text", "bytes", "texts", "numbers"}) {
		t.Errorf("unavailable: %v", e.Unavailable)
	}
}

func TestReasons(t *testing.T) {
	for _, c := range []struct {
		decoder     Decoder
		value, want string
	}{
		{Decoder{Schemas: true}, `{"a":1}`, "schemas.enable=true"},
		{Decoder{Schemas: true}, `[1]`, "schemas.enable=true"},
		{Decoder{Schemas: true}, ``, "not JSON"},
		{Decoder{Schemas: true}, wrap("", `{"a":}`), "not JSON"},
		{Decoder{Schemas: true}, `{"schema":{"type":"string"},"payload":"a"}`, "not a struct"},
		{Decoder{Schemas: true}, wrap(`{"field":"a","type":"uint"}`, `{}`), `"uint" is unknown`},
		{Decoder{Schemas: true}, wrap(`{"field":"a","type":"array"}`, `{}`), "has no type"},
		{Decoder{Schemas: true}, wrap(`{"field":"a",`+decimal+`{}}`, `{}`), "has no scale"},
		{Decoder{Schemas: true, Debezium: true}, `{"op":"c","after":{}}`, "schemas.enable=true"},
		{Decoder{Debezium: true}, `{"ts_ms":1}`, `no "op"`},
		{Decoder{Debezium: true}, `7`, `no "op"`},
		{Decoder{Debezium: true}, `{"op":"m","message":{}}`, `"op":"m"`},
		{Decoder{Debezium: true}, `{"op":"u","after":null}`, "no object"},
		{Decoder{Debezium: true}, `{"op":"c","after":"{\"_id\":1}"}`, "MongoDB"},
		{Decoder{Debezium: true}, wrap(`{"field":"after","type":"string"}`, `{"op":"d"}`), "MongoDB"},
	} {
		if _, err := c.decoder.Decode(&columns.Record{Value: []byte(c.value)}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.value, err, c.want)
		}
	}
}

// Each byte of an event is replaced in turn, with one decoder, so that its cache is exercised too.
func TestDamagedEventsAreValidOrRejected(t *testing.T) {
	event := wrap(`{"field":"after","type":"struct","fields":[{"field":"v",`+variable+`},{"field":"m","type":"map","keys":{"type":"double"},`+
		`"values":{"type":"array","items":{`+decimal+`{"scale":"2"}}}},{"field":"t","type":"int64","name":"io.debezium.time.MicroTime"}]}`,
		`{"op":"u","after":{"v":{"scale":1,"value":"AQ=="},"m":[[1.5,["AQ==",2]]],"t":12}}`)
	d, accepted := &Decoder{Debezium: true}, 0
	for i := range event {
		for _, replacement := range []string{"", " ", `"`, "1", "[", "]", "{", "}", ",", "null", `\`} {
			text := []byte(event[:i] + replacement + event[i+1:])
			if e, err := d.Decode(&columns.Record{Key: text, Value: text}); err == nil {
				accepted++
				if !jsonscan.Valid(text) || !jsonscan.Valid(e.Record.Value) {
					t.Fatalf("%s gives %s", text, e.Record.Value)
				}
			}
		}
	}
	if accepted == 0 {
		t.Error("no variant was accepted")
	}
}
