// Package table implements `firn table`, which lists the Iceberg tables that the cluster maintains, and waits until one
// is complete. It never reads or writes a table.
package table
