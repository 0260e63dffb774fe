// Package export writes a topic to Parquet files or an Iceberg table, each offset exactly once. It records a plan of
// offset ranges, writes the files for them, and commits. Any step may be killed and repeated by any process, because
// the destination holds all state: a ledger next to plain files, or the table's own metadata. docs/internals/format.md
// describes both.
//
// It is used by `firn export` and by the export process that a broker starts. Reading records is left to table/source.
// A published Parquet file is never modified.
package export
