// Package undo is `firn undo`: it lists deleted topics and hidden records, brings them back, or drops them, through the
// HTTP API. Its commands act at once, without a prompt.
package undo
