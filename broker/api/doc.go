// Package api implements Kafka's APIs, with one file per API and the dispatch table in routes.go. A handler decodes the
// request, calls broker/replica, a coordinator or the metastore, and encodes the response. Its first phase runs in
// request order on the connection and returns a wire.Reply. Work that may wait for the disk, new records, the object
// store or the metastore is deferred to a second phase, which completes the reply.
//
// rights.go lists the permissions that each API requires. Handlers keep little state: mainly fetch sessions and the
// cached authorizations of a connection. The server calls them through a function and does not import this package.
package api
