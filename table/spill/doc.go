// Package spill keeps data that is too large for memory in scratch files, and sorts or queues it there.
//
// table/export, table/upsert, table/rewrite and `firn replay` use it. The files are unlinked and never outlive the
// process, so their format may change freely.
package spill
