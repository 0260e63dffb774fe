// Package rewrite reads the Parquet files of an Iceberg table by field id, whichever engine wrote them, and writes data
// files and position delete files. With both it rewrites and merges files without their deleted rows.
//
// table/upsert and the maintenance of tables use it. It never commits, and never changes or deletes a file.
package rewrite
