package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// ownPrefix is the directory for firn's own files in a table's location. Iceberg readers ignore it.
const ownPrefix = "_firn"

// Options identify the table to open.
type Options struct {
	// Catalog is the URL of a REST catalog, or the name of a properties file. If empty, the table has no catalog.
	Catalog string
	// Table is NAMESPACE.TABLE in the catalog.
	Table string
	// To is the table's location as an object store URL. With a catalog it is optional.
	To string
	// Store holds the dependencies for opening the table's object store. Its Registerer is ignored, because the store may
	// be opened more than once.
	Store objectstore.Dependencies
}

// Handle is an open table, which need not exist yet.
type Handle struct {
	iceberg.Catalog
	// URI and Warehouse are the catalog properties with which other programs can connect. They are empty for a table
	// without a catalog.
	URI, Warehouse string
	// SelfMaintained is true if the catalog service (S3 Tables) compacts the table and expires its snapshots, so firn must
	// not.
	SelfMaintained bool
	// ASCIINames is true for the catalogs of Athena and BigQuery, which reject other characters in some column names.
	ASCIINames bool

	close func() error
}

// Close releases the connections and directories.
func (h *Handle) Close() error {
	if h.close == nil { // the Handle was built by the caller, not by Open
		return nil
	}
	return h.close()
}

// Open returns a handle for a table. With a catalog, it fetches the catalog's configuration. Without one, it checks
// that the table's location supports conditional writes.
func Open(ctx context.Context, options Options) (*Handle, error) {
	to, err := parseTo(options.To)
	if err != nil {
		return nil, err
	}
	if options.Catalog != "" {
		return openREST(ctx, options, to)
	}
	if options.Table != "" {
		return nil, errors.New("--table names a table in a catalog: add --catalog")
	}
	if to == nil {
		return nil, errors.New("a table needs --to or --catalog")
	}
	store, err := open.AsGuest(ctx, to.String(), ownPrefix, ownDependencies(options.Store))
	if err != nil {
		return nil, err
	}
	if !store.CreatesAtomically() {
		return nil, errors.Join(fmt.Errorf("%s does not support conditional writes (If-None-Match), so concurrent "+
			"commits could overwrite each other: use a REST catalog with --catalog", store), store.Close())
	}
	return &Handle{Catalog: iceberg.NewDirectory(iceberg.NewStorage(to.Location(), store)), close: store.Close}, nil
}

// parseTo parses the table location of --to, and returns nil if it is empty. Its errors do not quote the text, which
// may hold a secret.
func parseTo(text string) (*storeurl.URL, error) {
	if text == "" {
		return nil, nil
	}
	to, err := storeurl.Parse(text)
	switch {
	case err != nil || to.Location() == "":
		return nil, fmt.Errorf("a table's location must be a directory, %s, without credentials", storeurl.Forms())
	case strings.ContainsAny(to.Path, "?#"):
		return nil, errors.New("a table's location must not contain ? or #, because readers take it for a URL")
	}
	return &to, nil
}
