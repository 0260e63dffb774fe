// Package peers sends Kafka requests to the other brokers of the cluster, over the listener named by
// inter.broker.listener.name. A node has one Client, with one shared connection to each broker that it uses. Callers
// build the requests and decide whether to retry. Line, Pool and the RPCs of package rpc use separate connections.
// Every connection first checks the node id and cluster id of its peer.
package peers
