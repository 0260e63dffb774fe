// Package warehouse serves the tables that the cluster exports as a read-only Iceberg REST catalog. It returns their
// metadata files unchanged. It never writes, and serves neither data files nor credentials.
package warehouse
