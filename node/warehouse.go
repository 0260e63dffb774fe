package node

import (
	"context"
	"errors"
	"io/fs"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/routes"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// warehouseRoutes returns the routes of the read-only Iceberg catalog.
func warehouseRoutes(b *base.Base, h *history, deps Dependencies) []call.Route {
	location := warehouseOf(&b.Config)
	return routes.Warehouse(b.Meta.Image, location, func(ctx context.Context) (objectstore.Bucket, func() error, error) {
		switch export := b.Config.Export; {
		case httpSkipsLogins(b): // table metadata would reveal the field names of records
			return nil, nil, call.Reject(http.StatusForbidden, "this listener serves no tables, because it accepts remote "+
				"connections without authentication: set firn.http.security.listener on the node")
		case export.Catalog != "":
			return nil, nil, call.Reject(http.StatusBadRequest, "the cluster's tables are in the catalog that "+
				"firn.export.catalog names: connect to that one")
		case export.Warehouse == "":
			return objectstore.NewPrefixed(h.bucket, config.WarehousePrefix), func() error { return nil }, nil
		}
		store, err := open.ForReading(ctx, location, objectstore.Dependencies{
			Logger: b.Logger, Registerer: prometheus.NewRegistry(), FS: deps.FS, Rand: newRand(),
		})
		// The warehouse directory does not exist until the first table is exported; serve an empty catalog.
		if errors.Is(err, fs.ErrNotExist) {
			return objectstore.NewMemory(), func() error { return nil }, nil
		}
		if err != nil {
			return nil, nil, err
		}
		return store, store.Close, nil
	})
}
