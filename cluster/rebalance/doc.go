// Package rebalance implements firn.rebalance. On the controller it replaces a broker that stays down and balances the
// load of the brokers, with a throttle and only while the cluster is healthy. It also removes a throttle that a killed
// CLI command left behind. Only package node uses it.
//
// policy.go decides when to act, as a pure function of metadata images and times, and package balance plans the
// reassignments. The only persistent state is a throttle.Note, so all delays start over on a new controller. While the
// feature is disabled or the cluster has one broker, no timer runs unless such a note exists.
package rebalance
