// Package export is `firn export` with its steps plan, run and commit: flags, connections, pins, progress and results.
// What is written, and in which order, is the matter of table/export.
package export
