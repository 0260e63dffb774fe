// Package messages serves the routes that read and write records: streaming searches, single records, downloads,
// replays and produce.
//
// A node adds the routes to its HTTP listener. It reads and writes through admin/search, with the caller's permissions.
// Filters are RE2 expressions and never code, and it connects to no address but the configured schema registry.
package messages
