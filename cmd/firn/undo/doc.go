// Package undo implements `firn undo`, which lists deleted topics and hidden records, and restores or permanently drops
// them, through the HTTP API. Its commands do not ask for confirmation.
package undo
