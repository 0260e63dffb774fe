// Package source reads a topic for table/export: from the bucket as far as a snapshot has it, and the rest through
// Kafka's protocol, from firn or any other cluster. It delivers committed records only.
//
// `firn export` uses it. It opens no connection and takes no pin: it is given a client and a snapshot.
package source
