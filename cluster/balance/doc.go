// Package balance plans replica assignments: it drains brokers, changes replication factors, spreads replicas over
// racks, and balances replicas, bytes and leaders while copying as little data as possible.
//
// `firn reassign`, `firn broker drain` and the controller (cluster/rebalance) use it. It is a pure function: the same
// cluster gives the same plan, and a cluster that has followed its plan gives an empty one. It does not execute plans.
package balance
