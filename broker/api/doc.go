// Package api implements Kafka's APIs, with one file for each and one table of all in routes.go. A handler decodes the
// request, asks broker/replica, a coordinator or the metastore, and encodes the answer. Its first phase runs in order
// on the connection and returns a wire.Reply. Work that may wait for the disk, new records, the object store or the
// metastore happens behind that reply.
//
// rights.go says what each API needs where there is an authorizer. Handlers keep no state except fetch sessions and a
// connection's grants. The server calls them through a function and does not import this package.
package api
