// Package export writes a topic to Parquet files or an Iceberg table, each offset exactly once. It records a plan,
// writes the files that the plan lists, and commits. Any step may be killed and repeated by any process, because the
// destination has all state: a ledger beside plain files, or the table's own metadata. docs/internals/format.md
// describes both.
//
// `firn export` uses it; brokers never do. It does not know where records come from (table/source), and never changes a
// file that it has published.
package export
