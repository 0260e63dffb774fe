// Package rebalance implements firn.rebalance. On the controller it replaces a broker that stays down and balances the
// load of the brokers, with a throttle and only while the cluster is otherwise healthy. It also removes a throttle that
// a killed CLI command left behind. Package node runs it.
//
// policy.go decides when to act, based on metadata images and times, and package balance plans the reassignments. The
// only persistent state is a throttle.Note, so all delays start over on a new controller. While the feature is disabled
// or the cluster has one broker, no timer runs unless such a note exists.
package rebalance
