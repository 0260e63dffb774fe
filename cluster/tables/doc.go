// Package tables keeps the Iceberg tables of topics with firn.export.table current. It decides which tables this broker
// exports, runs the export process while there are any, serves that process's calls, and reports each table's state.
// Package node wires it up, and cmd/firn/export/worker is the other process. It never reads or writes a table itself.
package tables
