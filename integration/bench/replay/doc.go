//go:build linux

// Package replay is a client that uses very little CPU, so that the broker is the bottleneck on two cores. It sends
// pre-encoded Produce requests, and runs a Fetch loop that discards the responses. It works with any Kafka-protocol
// broker, and with Echo, a server that only responds. Plain does the same for an S3 server.
//
// integration/bench uses it. It is not a client library: it knows one broker, has no retries or groups, and stops at
// any error.
package replay
