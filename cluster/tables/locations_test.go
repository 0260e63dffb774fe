package tables

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/settings"
)

func TestATableTakesTheRecordedOnesPlaceOnlyInItsHomeOrWithPermission(t *testing.T) {
	type location = settings.TableLocation
	inCatalog := location{Table: "a.b", UUID: "1", Catalog: "http://one?warehouse=w"}
	inDirectory := location{Table: "a.b", UUID: "1", Warehouse: "s3://b/lake?endpoint=http://one"}
	const elsewhere = "another warehouse or catalog"
	for name, c := range map[string]struct {
		known, found location
		former, want string
	}{
		"dropped from its catalog":   {known: inCatalog, found: location{Catalog: inCatalog.Catalog}},
		"a catalog's new URL":        {known: inCatalog, found: location{Catalog: "http://two", UUID: "1"}},
		"another catalog":            {known: inCatalog, found: location{Catalog: "http://two"}, want: elsewhere},
		"another catalog's table":    {known: inCatalog, found: location{Catalog: "http://two", UUID: "2"}, want: elsewhere},
		"no catalog any more":        {known: inCatalog, found: location{Warehouse: inDirectory.Warehouse}, want: elsewhere},
		"a first catalog":            {known: inDirectory, found: location{Catalog: "http://one"}, want: elsewhere},
		"deleted from its directory": {known: inDirectory, found: location{Warehouse: inDirectory.Warehouse + "&sse=kms"}},
		"a server's new name":        {known: inDirectory, found: location{Warehouse: "s3://b/lake", UUID: "1"}},
		"another server":             {known: inDirectory, found: location{Warehouse: "s3://b/lake"}, want: elsewhere},
		"deleted from a former warehouse": {
			inDirectory, location{Warehouse: inDirectory.Warehouse}, inDirectory.Warehouse, "was not found",
		},
	} {
		err := checkLocation(c.known, c.found, Table{FormerWarehouse: c.former}, false)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if err := checkLocation(c.known, c.found, Table{}, true); err != nil {
			t.Errorf("%s, with permission: %v", name, err)
		}
	}
}
