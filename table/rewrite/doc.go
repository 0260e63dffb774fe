// Package rewrite reads the Parquet files of an Iceberg table by field id, whichever engine wrote them, and writes data
// files and position delete files. It also rewrites and merges data files, dropping their deleted rows.
//
// table/upsert and table/export use it. It never commits, and never modifies or deletes an existing file of the table.
package rewrite
