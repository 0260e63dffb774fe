// Package maintain keeps an Iceberg table fast under frequent commits. It merges small files and manifests, rewrites
// files with many deleted rows, expires snapshots, and deletes the files that only expired snapshots used. The
// decisions are pure functions, and the caller provides the rewriting of Parquet files. Erase removes rows from a table
// and its history.
//
// The export runs maintenance after a commit. Maintenance never deletes a file that an unexpired snapshot refers to, or
// whose commit may still take effect.
package maintain
