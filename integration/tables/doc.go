// Package tables tests `firn export` and `firn import` of the built binary with other people's readers and writers:
// DuckDB, pyarrow, pandas and Spark. It kills both commands at random, and runs the examples of docs/guides/export-import.md. The
// tests need the tag integration; those with Spark and Apache Kafka need the tag long, too.
package tables
