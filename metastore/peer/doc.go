// Package peer connects the nodes of the metadata quorum: raft's own traffic, RPCs between two nodes, and reverse
// connections that a node without a controller listener opens for others to use.
//
// metastore.Store owns and runs a Node. Each connection starts with a preamble that identifies both ends, and a node
// rejects a connection that is meant for another cluster or metadata directory before raft sees it. The package uses
// only listeners, connections and a network, so TLS can wrap them. It makes no decisions about the quorum.
package peer
