//go:build integration

package export

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

func TestNamesInLowerCaseSurviveMergesAndTypeChanges(t *testing.T) {
	for _, deletes := range []string{DeletesPosition, DeletesRewrite} {
		w := newKeyedWorld(t, 1)
		w.request.Layout.Schema, w.request.Layout.Deletes = SchemaInfer, deletes
		w.view(func(table *iceberg.Table) { table.LowerCase = true })
		w.put(0, "k", `{"n":1}`)
		w.export()
		for i := range 10 {
			w.put(0, fmt.Sprint(i), `{"Price":1,"To":{"Zip":1},"L":[{"Element":1,"element":2}]}`)
			w.put(0, "k", `{"Price":1}`)
			w.export()
		}
		w.put(0, "k", `{"Price":1.5,"price":3,"To":{"Zip":2.5,"zip":4}}`)
		w.export()
		w.checkColumn("price", "double: 1 1.5")
		w.checkColumn("price_2", "long: - 3")
		w.checkInOther(0)
		same(t, len(w.cells()), 11)
	}
}

//suite:compat
func TestWideUpsertsKeepOneRowForAKey(t *testing.T) {
	w := newKeyedWorld(t, 1)
	schema, value := wideRecord(601, `"int"`, 7)
	encode := w.useRegistry().Avro("events-value", schema)
	for i := range 9 {
		w.put(0, fmt.Sprint(i), encode(value))
		w.put(0, "k", encode(value))
		w.export()
	}
	w.checkColumn("f600", "int: 7")
	same(t, len(w.cells()), 10)
}
