// Package report shows operators what the parts of a node do. It has the answers of the HTTP API about the bucket, its
// pins, the log cleaner and health, for which it asks the other nodes, and the metrics of the broker, its topics and
// the cluster. A node hands the answers to admin and the metrics to its registry.
package report
