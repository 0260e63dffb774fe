package typed

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
)

func TestJSONSchemaTypes(t *testing.T) {
	for _, c := range [][4]string{
		{`{"type":["null","integer"],"default":1}`, "null", "long", "null"},
		{`{"type":"integer"}`, `"1"`, "long", `null {"f":"1"}`},
		{`{"type":"number"}`, "0.12345678901234567890123", "double", `null {"f":0.12345678901234567890123}`},
		{`{"enum":["a",null]}`, `"a"`, "string", `"a"`},
		{`{"type":["integer","string"]}`, "1", "json", `"1"`},
		{`{"anyOf":[{"type":"string","format":"date-time"},{"type":"null"}]}`, `"2013-01-31T11:00:00+01:00"`, "timestamp", `"2013-01-31T10:00:00Z"`},
		{`{"type":"array","items":{"$ref":"#/$defs/a~1b"}}`, `["2013-01-31"]`, "list<element:date>", `["2013-01-31"]`},
		{`{"type":"object","additionalProperties":{"type":"boolean"}}`, `{"a":true}`, "map<key:string value:boolean>", `{"a":true}`},
		{`{"allOf":[{"$ref":"point.json"},{"properties":{"a":{"const":1}}}]}`, `{"z":1.5,"a":1,"more":2}`, "struct<z:double a:long>", `{"z":1.5,"a":1} {"f":{"more":2}}`},
		{`{"$ref":"#"}`, "{}", "json", `"{}"`},
		{`{"$ref":"unregistered.json"}`, "1", "json", `"1"`},
		{`{"type":"integer","connect.type":"int32"}`, "1", "int", "1"},
		{`{"oneOf":[{"type":"null"},{"type":"integer","title":"io.debezium.time.Date","connect.type":"int32"}]}`, "1", "date", `"1970-01-02"`},
		{`{"type":"number","title":"org.apache.kafka.connect.data.Decimal","connect.type":"bytes","connect.parameters":{"scale":"2"}}`, "1.25", "decimal(38,2)", "1.25"},
	} {
		var tb table
		tb.Add("point", format.JSON, `{"properties":{"z":{"$ref":"#/definitions/z"}},"definitions":{"z":{"type":"number"}}}`)
		value := tb.Add(subject, format.JSON, `{"type":"object","properties":{"f":`+c[0]+`},"$defs":{"a/b":{"type":"string","format":"date"}}}`,
			schema.Reference{Name: "point.json", Subject: "point", Version: 1}) + `{"f":` + c[1] + `}`
		equal(t, tb.plan(value), "f:"+c[2])
		equal(t, tb.write(value), c[3])
		tb.rejects(t, value[:len(value)-1], "JSON")
	}
}

func TestReferencesThatDoubleAtEachLevelAreBounded(t *testing.T) {
	definitions := `"d0":{"type":"integer"}`
	for i := range 60 {
		definitions += fmt.Sprintf(`,"d%d":{"properties":{"a":{"$ref":"#/d%d"},"b":{"$ref":"#/d%[2]d"}}}`, i+1, i)
	}
	var tb table
	value := tb.Add(subject, format.JSON, `{"type":"array","items":{"$ref":"#/d60"},`+definitions+`}`) + `[{"b":{"a":1}}]`
	tb.plan(value)
	equal(t, tb.write(value), `[{"a":null,"b":"{\"a\":1}"}]`)
}
