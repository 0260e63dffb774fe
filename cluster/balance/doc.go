// Package balance plans where replicas go: it empties brokers, changes replication factors, spreads replicas over
// racks, and evens out replicas, bytes and leaders, copying as little as it can.
//
// `firn reassign`, `firn broker drain` and the controller (cluster/rebalance) use it. It is a pure function over values:
// the same cluster gives the same plan, and a cluster that has followed its plan gives an empty one. It moves nothing.
package balance
