// Package firn embeds a Kafka-compatible broker in a Go program. LoadConfig builds a Config from Kafka-style settings,
// and Start runs a node with it. Restore and Recover prepare a node's directories after a disaster. For tests, package
// firntest starts a broker in one line.
//
// The supported Go API is this package, package firntest and the interface objectstore.Bucket. All other packages of
// the module are implementation details and may change in any release.
package firn
