package routes

import (
	"context"
	"errors"
	"net/http"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// WarehousePath is the catalog's URI on the HTTP listener.
const WarehousePath = call.IcebergPath

// maxRequests limits concurrent catalog requests, because each may hold a metadata file in memory.
const maxRequests = 8

var (
	errNoNamespace = errors.New("the namespace does not exist")
	errNoTable     = errors.New("the table does not exist")
)

// WarehouseOpener opens the bucket that holds the exported tables. The caller must call release when it is done.
type WarehouseOpener func(ctx context.Context) (bucket objectstore.Bucket, release func() error, err error)

type catalog struct {
	image    func() *image.Image
	location string
	open     WarehouseOpener
	requests *limit.Gate
}

// Warehouse returns the routes of the catalog. location is the URL of the warehouse.
//
// This read-only Iceberg REST catalog has the tables that the cluster exports, and returns their metadata files
// unchanged. It never writes, and serves neither data files nor credentials.
func Warehouse(img func() *image.Image, location string, open WarehouseOpener) []call.Route {
	const (
		namespaces = WarehousePath + "/v1/namespaces"
		lists      = "lists the tables whose topics allow Read"
		rejected   = "Fails with 403: the catalog is read-only."
	)
	c := &catalog{image: img, location: location, open: open, requests: limit.NewGate(maxRequests)}
	readOnly := withErrors(func(http.ResponseWriter, *http.Request, *call.Caller) error {
		return call.Reject(http.StatusForbidden, "this catalog is read-only: the cluster writes its tables from the topics "+
			"that have firn.export.table")
	})
	return []call.Route{
		{
			Pattern: "GET " + WarehousePath + "/v1/config", Handler: c.serve(c.config), Needs: "authentication",
			Description: "Returns the endpoints of the [Iceberg REST catalog](../guides/query-engines.md), and the address " +
				"of its object store.",
		},
		{
			Pattern: "GET " + namespaces, Handler: c.serve((*request).listNamespaces), Needs: lists,
			Description: "Lists the namespaces that have tables.",
		},
		{
			Pattern: "GET " + namespaces + "/{namespace}", Handler: c.serve((*request).loadNamespace), Needs: lists,
			Description: "Returns a namespace that has tables.",
		},
		{
			Pattern: "GET " + namespaces + "/{namespace}/tables", Handler: c.serve((*request).listTables), Needs: lists,
			Description: "Lists the tables of a namespace.",
		},
		{
			Pattern: "GET " + namespaces + "/{namespace}/tables/{table}", Handler: c.serve((*request).loadTable),
			Needs: "Read on the table's topic", Description: "Returns a table's current metadata.",
		},
		{Pattern: "POST " + WarehousePath + "/", Permission: call.Public, Handler: readOnly, Description: rejected},
		{Pattern: "DELETE " + WarehousePath + "/", Permission: call.Public, Handler: readOnly, Description: rejected},
	}
}

// document is a response in the format of Iceberg's REST specification.
type document map[string]any

// config returns the catalog's configuration. It sends the object store's address under "defaults", so that a client
// that reaches the store under another name can override it. Values in a table's config would override the client's
// instead.
func (c *catalog) config(r *request) (document, error) {
	defaults, err := open.Properties(r.Context(), c.location)
	if err != nil {
		return nil, err
	}
	const namespaces = "/v1/{prefix}/namespaces"
	const namespace, table = namespaces + "/{namespace}", namespaces + "/{namespace}/tables/{table}"
	return document{"defaults": defaults, "overrides": document{}, "endpoints": []string{
		"GET " + namespaces, "GET " + namespace, "HEAD " + namespace, "GET " + namespace + "/tables", "GET " + table,
		"HEAD " + table,
	}}, nil
}

func (c *catalog) serve(handle func(*request) (document, error)) call.Handler {
	return withErrors(func(w http.ResponseWriter, r *http.Request, caller *call.Caller) error {
		return call.JSON(func(r *http.Request, caller *call.Caller) (document, error) {
			if err := c.requests.Enter(r.Context()); err != nil {
				return nil, err
			}
			defer c.requests.Leave()
			bucket, release, err := c.open(r.Context())
			if err != nil {
				return nil, err
			}
			defer func() { _ = release() }() // nothing was written, so the error does not matter
			response, err := handle(&request{Request: r, caller: caller, files: files{bucket}, image: c.image()})
			if err == nil && r.Method == http.MethodHead {
				w.WriteHeader(http.StatusNoContent)
				return nil, nil
			}
			return response, err
		})(w, r, caller)
	})
}

// withErrors writes a handler's error in the format that Iceberg's clients parse.
func withErrors(handler call.Handler) call.Handler {
	return func(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
		w.Header().Set("Cache-Control", "no-store")
		err := handler(w, r, c)
		if err == nil {
			return nil
		}
		status, kind := call.StatusOf(err), ""
		switch {
		case errors.Is(err, errNoNamespace):
			status, kind = http.StatusNotFound, "NoSuchNamespaceException"
		case errors.Is(err, errNoTable):
			status, kind = http.StatusNotFound, "NoSuchTableException"
		}
		call.WriteIcebergError(w, status, kind, err)
		return nil
	}
}
