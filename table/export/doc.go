// Package export writes a topic to Parquet files, each offset exactly once. It records a plan, writes the files that
// the plan lists, and commits. Any step may be killed and repeated by any process, because the ledger in the
// destination is the only state. docs/internals/format.md describes it.
//
// `firn export` uses it; brokers never do. It does not know where records come from (table/source), and never changes a
// file that it has published.
package export
