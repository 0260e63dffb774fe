package export

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

// viewed is a catalog that changes the tables that it loads.
type viewed struct {
	iceberg.Catalog
	change func(*iceberg.Table)
}

func (v viewed) Load(ctx context.Context) (*iceberg.Table, error) {
	table, err := v.Catalog.Load(ctx)
	if err == nil {
		v.change(table)
	}
	return table, err
}

func (w *tableWorld) view(change func(*iceberg.Table)) {
	w.wrap = func(c iceberg.Catalog) iceberg.Catalog { return viewed{c, change} }
}

func TestNamesOfPartitionFieldsAreNotGivenToColumns(t *testing.T) {
	const known = `{"created":"2026-01-01T10:00:00Z","tenant":{"id":1}`
	w := inferredTable(t, Layout{PartitionBy: "day(created),tenant.id"}, known+`}`)
	w.add(0, known+`,"created_day":7,"Tenant_ID":8}`)
	w.export()
	w.checkColumn("created_day_2", "long: - 7")
	w.checkColumn("Tenant_ID_2", "long: - 8")
}

func TestNamesThatAColumnAndAPartitionFieldShareAreSeparated(t *testing.T) {
	for inDirectory, want := range map[bool][2]string{true: {"at_day", "at_day_"}, false: {"at_day_", "at_day"}} {
		const value = `{"at":"2026-01-01T10:00:00Z","at_day":7}`
		w := inferredTable(t, Layout{PartitionBy: "day(at)"}, value)
		for key, data := range w.files(".metadata.json") {
			must(t, w.table().Storage.Write(t.Context(), key, bytes.ReplaceAll(data, []byte("at_day_"), []byte("at_day"))))
		}
		w.view(func(table *iceberg.Table) { table.InDirectory = inDirectory })
		w.export()
		w.checkNoted("at_day to at_day_", true)
		columns := w.table().LastColumnID
		w.add(0, value)
		w.export()
		same(t, [2]string{w.table().Schema().Fields[1].Name, w.table().Specs[0].Fields[0].Name}, want)
		same(t, w.table().LastColumnID, columns)
		w.checkInOther(0)
		w.checkEachOnce()
	}
}

func TestNamesMatchIfTheCatalogReturnsThemInLowerCase(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema, w.request.Layout.PartitionBy = SchemaInfer, "orderId"
	w.view(func(table *iceberg.Table) {
		data, _ := json.Marshal(table.Metadata)
		table.Metadata = new(iceberg.Metadata)
		must(t, json.Unmarshal(regexp.MustCompile(`"name":"\w*"`).ReplaceAllFunc(data, bytes.ToLower), table.Metadata))
	})
	for _, value := range []string{`{"orderId":1}`, `{"orderId":2,"To":{"zipCode":3}}`, `{"orderId":3,"To":{"zipCode":4}}`} {
		w.add(0, value)
		w.export()
	}
	w.checkColumn("orderid", "long: 1 2 3")
	w.checkInOther(0)
	for _, f := range w.table().Schema().Sources() {
		if strings.HasSuffix(f.Name, "_2") {
			t.Errorf("a field has the second column %s", f.Name)
		}
	}
}

func TestNamesOfNewColumnsAreLowerCaseIfTheCatalogNeedsIt(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"orderId":1}`)
	w.view(func(table *iceberg.Table) { table.LowerCase = true })
	for range 2 {
		w.add(0, `{"orderId":2,"İl":{"zipCode":3},"Price":4,"PRICE":5}`)
		w.export()
	}
	w.checkColumn("orderId", "long: 1 2")
	w.checkColumn("il", `struct: - {"zipcode":3}`)
	w.checkColumn("price", "long: - 4")
	w.checkColumn("price_2", "long: - 5")
}

func TestNamesThatOnlySomeEnginesDistinguishGetASuffix(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"\u00b5s":1}`)
	w.add(0, `{"\u03bcs":2}`)
	w.export()
	w.checkColumn("\u03bcs_2", "long: - 2")
}

func TestNamesOfNewColumnsAreASCIIIfTheCatalogNeedsIt(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema, w.request.Layout.PartitionBy, w.request.Layout.TypeChanges = SchemaInfer, "año", "add"
	for _, value := range []string{`{"año":1,"größe":2}`, `{"año":1,"größe":2.5,"né":3}`} {
		w.add(0, value)
		e := w.process(w.bucket)
		e.Table.ASCIINames = true
		_, err := e.All(t.Context(), cluster{w}, w.wanted())
		must(t, err)
	}
	w.checkColumn("ano", "long: 1")
	w.checkColumn("grosse", "long: 2 -")
	w.checkColumn("grosse_2", "double: - 2.5")
	w.checkColumn("ne", "long: - 3")
	w.checkInOther(0)
}
