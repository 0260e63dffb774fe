// Package export implements `firn export` and its subcommands plan, run and commit. It handles flags, connections,
// pins, progress and results. Package table/export decides what is written, and in which order.
package export
