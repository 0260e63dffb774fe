package typed

import (
	"testing"

	"github.com/firnlog/firn/table/typed/typedtest"
)

func TestOnlyTheProducersSubjectShapesATable(t *testing.T) {
	with := func(name string) string {
		return typedtest.Record(`{"name":"f","type":"int"},{"name":"` + name + `","type":"int"}`)
	}
	for own, want := range map[string]string{"t-Row": "f:int own:int", "Row": "f:int own:int", "custom": "f:int"} {
		var tb table
		value := tb.Avro(own, oneField(`"int"`))(object{"f": 1})
		tb.Avro(own, with("own"))
		equal(t, tb.plan(value), "f:int own:int")
		tb.Avro("t-of-bob-value", oneField(`"int"`))
		tb.Avro("t-of-bob-value", with("foreign"))
		tb.columns = nil
		equal(t, tb.plan(value), want)
	}
	var tb table // the topic's own subject no longer has the schema
	tb.Avro("t-Row", with("own"))
	value := tb.Avro("bob-value", oneField(`"int"`))(object{"f": 1})
	tb.Avro("bob-value", with("foreign"))
	equal(t, tb.plan(value), "f:int")
}
