// Package kafka defines the types that all packages of firn share: topic partitions, topic ids, broker ids, leader
// epochs and Kafka's error codes. It has only values: no I/O, no locks, and no import of another firn package.
package kafka
