// Package messages serves the routes that read and write records: streaming searches, single records, downloads,
// replays and produce.
//
// A node adds the routes to its HTTP listener. The handlers read and write through admin/search, with the caller's
// permissions. Filters are RE2 expressions, never code. The only external address that the package connects to is the
// configured schema registry.
package messages
