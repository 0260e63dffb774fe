// Package datafile converts between firn's columns and Parquet files and their descriptions in an Iceberg table.
//
// The packages that write data files of a table use it. It does no I/O.
package datafile
