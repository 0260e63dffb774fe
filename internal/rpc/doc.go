// Package rpc defines the calls between nodes for which Kafka has no request. Table lists them all, and a Method gives
// one of them a typed request and response. There are two transports: cluster/peers carries calls between brokers, and
// metastore carries calls to the active controller. The package opens no connection and checks no permission: the
// calling node has authorized its user.
package rpc
