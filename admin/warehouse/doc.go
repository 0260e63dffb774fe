// Package warehouse serves the tables in the cluster's warehouse as a read-only Iceberg REST catalog. It returns their
// metadata files as they are. It never writes, and hands out neither data files nor credentials.
package warehouse
