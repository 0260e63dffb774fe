// Package quota measures what clients take of a broker, and says how long they have to wait (KIP-13, KIP-124, KIP-599,
// KIP-612). Limit does the same for replication and for reads of the object store.
//
// Handlers, the server and the replicas ask it. It reads the quotas from the metadata. It never waits, starts no
// goroutine and touches no connection.
package quota
