//go:build integration

package export

import (
	"math/big"
	"testing"
)

func TestValuesThatTheSampleMissesReachColumnsInTheSameRun(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"n":1}`)
	values := objects(12000)
	values[4000] = `{"n":1.5,"rare":"x"}`
	w.add(0, values...)
	if result := w.export(); len(result.Misfits) > 0 {
		t.Errorf("got %+v", result)
	}
	w.checkColumn("n", "double: 1 1.5 1")
	w.checkColumn("rare", `string: - "x" -`)
	w.checkInOther(0)
}

func TestADeclaredChangeOfTypeReachesTheColumn(t *testing.T) {
	for _, c := range []struct {
		from, to      string
		first, second any
		want, added   string
	}{
		{`"int"`, `"double"`, 1, 2.5, "double: 1 2.5 1", "missing"},
		{`"int"`, `"string"`, 1, "abcd", `string: "1" "abcd" "1"`, "missing"},
		{`"string"`, `"int"`, "a", 2, `string: "a" "2" "a"`, "missing"},
		{`"double"`, `"string"`, 1234567.5, "a", `string: "1234567.5" "a" "1234567.5"`, "missing"},
		{`"int"`, `["int","string"]`, 1, "a", `string: "1" "\"a\"" "1"`, "missing"},
		{avroDecimal(10, 2), avroDecimal(12, 4), big.NewRat(-5, 4), big.NewRat(1, 16), "decimal(12, 4): -1.2500 0.0625 -1.2500", "missing"},
		{avroDecimal(38, 2), avroDecimal(38, 4), big.NewRat(-5, 4), big.NewRat(1, 16), "decimal(38, 4): -1.2500 0.0625 -1.2500", "missing"},
		{`"long"`, avroDecimal(5, 1), 7, big.NewRat(1, 2), "decimal(20, 1): 7.0 0.5 7.0", "missing"},
		{avroDecimal(5, 1), `"double"`, big.NewRat(1, 10), 0.125, "double: 0.1 0.125 0.1", "missing"},
		{`{"type":"int","logicalType":"date"}`, `{"type":"long","logicalType":"local-timestamp-millis"}`, 1, 1000,
			`timestamp: "1970-01-02T00:00:00" "1970-01-01T00:00:01" "1970-01-02T00:00:00"`, "missing"},
		{`"string"`, `"bytes"`, "a", []byte{255}, `string: "a" - "a"`, "binary"},
		{`"int"`, `{"type":"array","items":"int"}`, 1, []int{2}, "int: 1 - 1", "list"},
	} {
		for _, atFirst := range []string{TypesRewrite, TypesOther} {
			w := newTableWorld(t, 1)
			registry := w.useRegistry()
			w.request.Layout.TypeChanges = atFirst
			first := registry.Avro("events-value", avroField(c.from))(fields{"v": c.first})
			w.add(0, first)
			w.export()
			w.add(0, registry.Avro("events-value", avroField(c.to))(fields{"v": c.second}), first)
			w.export()
			w.request.Layout.TypeChanges = TypesRewrite
			w.export()
			w.checkColumn("v", c.want)
			w.checkColumn("other", "string: -")
			w.checkInOther(0)
			if added := w.table().Schema().Find("v_2"); (added == nil) != (c.added == "missing") || added != nil && added.Type != c.added {
				t.Errorf("%s to %s adds %+v", c.from, c.to, added)
			}
		}
	}
}
