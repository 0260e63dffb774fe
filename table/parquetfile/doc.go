// Package parquetfile writes the rows of table/columns as Parquet files. It is the only part of the export that uses
// the Parquet library. It never decides which rows go into which file, or where a file is stored.
package parquetfile
