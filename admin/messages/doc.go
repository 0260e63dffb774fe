// Package messages serves the calls of the JSON API that read and write records: searches as a stream of lines, single
// records, downloads, replays and produce.
//
// node hands its routes to admin. It reads and writes through admin/search, as the caller. Filters are RE2 and
// never code, and the only address that it connects to is the schema registry of the node's settings.
package messages
