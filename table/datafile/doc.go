// Package datafile translates between firn's columns and Iceberg metadata. It converts schemas in both directions,
// builds the manifest entries of Parquet files, and computes the partition values of rows. It does no I/O.
package datafile
