package typed

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/table/typed/typedtest"
)

func TestANewAvroFieldWithAFormerNameHasItsOwnColumn(t *testing.T) {
	const a, b = `{"name":"a","type":"int"}`, `{"name":"b","aliases":["a"],"type":"int"}`
	versions := []string{a, b, `{"name":"b","type":"int"},` + a, `{"name":"a","type":"int","default":0}`, `{"name":"c","aliases":["a"],"type":"int"}`}
	rows := []object{{"a": 1}, {"b": 2}, {"b": 3, "a": 30}, {"a": 40}, {"c": 50}}
	for runs := range 1 << (len(versions) - 1) { // after which versions there is a plan
		var tb table
		var values []string
		for i, version := range versions {
			values = append(values, tb.Avro(subject, typedtest.Record(version))(rows[i]))
			if runs>>i&1 == 1 {
				tb.plan(values[i])
			}
		}
		tb.plan(values...)
		equal(t, tb.write(values...), "1 null\n2 null\n3 30\nnull 40\nnull 50")
	}
}

func TestADeclaredSchemaNestsDeeperThanAnInferredOne(t *testing.T) {
	const depth = 20
	var value any = 7
	for range depth {
		value = []any{value}
	}
	var tb table
	kind := strings.Repeat(`{"type":"array","items":`, depth) + `"int"` + strings.Repeat("}", depth)
	record := tb.Avro(subject, typedtest.Record(`{"name":"v","type":`+kind+`}`))(object{"v": value})
	tb.plan(record)
	equal(t, tb.write(record), strings.Repeat("[", depth)+"7"+strings.Repeat("]", depth))
}

func TestADeclaredTimestampWithoutAZoneIsInUTC(t *testing.T) {
	var tb table
	prefix := tb.Add(subject, "JSON", `{"properties":{"at":{"type":"string","format":"date-time"}}}`)
	tb.plan(prefix + `{}`)
	for _, text := range []string{"2026-01-02T03:04:05", "2026-01-02 03:04:05.000", "2026-01-02t03:04:05z", "2026-01-02 04:04:05+01:00"} {
		equal(t, tb.write(prefix+`{"at":"`+text+`"}`), `"2026-01-02T03:04:05Z"`)
	}
	equal(t, tb.write(prefix+`{"at":"soon"}`), `null {"at":"soon"}`)
}
