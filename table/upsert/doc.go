// Package upsert keeps the newest row of each key in an Iceberg table. It sorts the changes of a run by key on disk,
// finds the rows that they replace by reading the keys of the table's files, and writes data files and position
// deletes. Its memory does not grow with the number of keys, and it keeps no index.
// For Debezium it also applies truncations, key changes and added columns, and marks rows that may be wrong.
//
// table/export uses it. It never reads the log, never commits, and never writes equality deletes.
package upsert
