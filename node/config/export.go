package config

import "net/url"

// WarehousePrefix is the prefix in the object store under which exported tables are stored by default.
const WarehousePrefix = "lake"

// Export configures where exported tables are stored.
type Export struct {
	// Warehouse is the URL under which tables are stored (firn.export.warehouse, empty).
	Warehouse string
	// Catalog is the URL of a REST catalog, or a file with its properties (firn.export.catalog, none).
	Catalog string
}

// WarehouseIn returns the URL under which tables are stored: e.Warehouse or, if neither a warehouse nor a catalog is
// configured, WarehousePrefix under the object store URL store. It returns "" if the catalog chooses the locations.
func (e Export) WarehouseIn(store string) string {
	location, err := url.Parse(store)
	if e != (Export{}) || err != nil {
		return e.Warehouse
	}
	return location.JoinPath(WarehousePrefix).String()
}
