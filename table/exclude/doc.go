// Package exclude removes fields from decoded records and from their schemas, before either reaches a table's columns.
// Nothing that follows can then store or quote an excluded value.
//
// table/export uses it. It does no I/O, and never changes a record's key or headers.
package exclude
