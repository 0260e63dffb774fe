// Package tables tests `firn export` and `firn import` of the built binary with other projects' readers and writers:
// DuckDB, pyarrow, pandas, PyIceberg and Spark. It kills both commands at random, and runs the examples of
// docs/guides/export-import.md and iceberg.md. The tests need the build tag integration, and those with Spark and
// Apache Kafka also need long.
package tables
