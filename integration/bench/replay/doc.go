//go:build linux

// Package replay is a client that needs very little processor time, so that on two cores the broker is the limit. It
// sends Produce requests that it has encoded before, and a Fetch loop that drops the answers. It works with any broker
// of the Kafka protocol, and with Echo, a server that does nothing but answer.
//
// integration/bench uses it. It is not a client library: it knows one broker, no retries and no groups, and any error
// ends the run.
package replay
