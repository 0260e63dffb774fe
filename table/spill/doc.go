// Package spill keeps data that is too large for memory in scratch files, and sorts it there.
//
// table/export, table/upsert and table/rewrite use it. The files are unlinked and never outlive the process, so their
// format may change freely.
package spill
