// Package export writes a topic into Parquet files, each offset exactly once. It writes down a plan, makes the files
// that the plan names, and commits. Any step may die and be repeated, by any process: the ledger in the destination is
// the only state. docs/internals/format.md describes it.
//
// `firn export` uses it; brokers never do. It does not know where records come from (table/source), and it
// never changes a file that it has published.
package export
