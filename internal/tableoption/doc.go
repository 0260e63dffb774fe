// Package tableoption lists the options that shape an exported table, and parses their values. Each one is both a flag
// of `firn export` and a topic setting. It never reads a table: table/export applies the options.
package tableoption
