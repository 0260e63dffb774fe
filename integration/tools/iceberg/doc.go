// Package iceberg reads each kind of table that `firn export` writes with apache/iceberg-go. It is a separate module,
// to keep Arrow and Substrait out of firn's dependencies.
package iceberg
