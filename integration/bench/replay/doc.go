//go:build linux

// Package replay is a client that uses very little CPU, so that the broker is the bottleneck on two cores. It sends
// pre-encoded Produce requests, and runs a Fetch loop that discards the responses. It works with any Kafka-protocol
// broker. Plain does the same for an S3 server. Keyed is the exception: it paces and times franz-go.
//
// integration/bench uses it. It is not a client library: its own requests go to one broker, have no retries or groups,
// and stop at any error.
package replay
