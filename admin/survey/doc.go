// Package survey gathers node-local state from across the cluster, for the JSON API and the metrics. It checks no
// permissions.
//
// A Broker reports its node's logs, groups, traffic, quota use and denials. A Look is the client side: each of its
// queries calls a broker once, however many topics there are. Leaders gets the offsets and sizes of individual
// partitions from their leaders. A Watch monitors a node for its health report. Nodes sends an RPC to all brokers, and
// to the active controller if it is not a broker.
package survey
