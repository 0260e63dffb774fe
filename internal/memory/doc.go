// Package memory is a node's budget for the memory that clients make it use. The Kafka, HTTP and registry listeners
// all reserve from one Budget before they read, decode or build anything large. The package only counts and queues: it
// allocates nothing for its callers, and never interrupts one that it has admitted.
package memory
