// Package export implements `firn export` and its steps plan, run and commit: flags, connections, pins, progress and
// results. Package table/export decides what is written, and in which order.
package export
