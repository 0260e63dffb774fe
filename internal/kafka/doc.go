// Package kafka defines basic types shared across firn: topic partitions, topic ids, broker ids, leader epochs and
// Kafka's error codes. It has only values: no I/O, no locks, and no import of another firn package.
package kafka
