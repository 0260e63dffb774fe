// Package txn implements `firn txn`, which lists, describes and aborts transactions in any Kafka cluster.
package txn
