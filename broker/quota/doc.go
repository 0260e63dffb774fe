// Package quota measures clients' usage of a broker and computes their throttle time (KIP-13, KIP-124, KIP-599,
// KIP-612). Limit does the same for replication and for remote reads.
//
// Request handlers, the server and the replicas call the package. It reads the quotas from the metadata. It never
// waits, starts a goroutine or touches a connection.
package quota
