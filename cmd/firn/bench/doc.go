// Package bench implements `firn bench`, which measures the throughput and latency that clients get from any Kafka
// cluster. It creates the clients and topics and prints the results; package load generates the load and measures.
package bench
