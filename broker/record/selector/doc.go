// Package selector decides whether a record is one that a user has asked for. It applies the time window, the filters
// for keys, values and headers, and the expression of --where, and decodes what they need through a schema registry.
//
// consume, replay, export and the HTTP API use it, so that a selection means the same in all of them. It reads no log:
// the callers bring the records, of any number of topics.
package selector
