// Package peers sends Kafka requests to other brokers of the cluster, over the listener that inter.broker.listener.name
// names. A node has one Client, which has one connection for each broker that it was asked to reach. What is in the
// requests, and whether to send them again, is the business of their senders. Questions carries those of
// package ask, on connections of their own. Every connection first checks the node id and cluster id of its peer.
package peers
