// Package memory limits the memory that a node uses on behalf of clients. The Kafka, HTTP and registry listeners all
// reserve from one Budget before they read, decode or build anything large. The package only counts bytes and queues
// callers: it allocates nothing for them, and never revokes a reservation.
package memory
