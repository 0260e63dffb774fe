// Package rebalance is firn.rebalance: on the controller it replaces a broker that stays away, and keeps the load of
// the brokers even, within a throttle and only while all is well. It also takes away the throttle that a killed command
// has left behind. Only node uses it.
//
// policy.go says when, as a pure function of images and times; package balance says what. Nothing is stored but the
// note of the throttle, so a new controller begins its waits anew. While it is off, or the node is alone, it never
// wakes.
package rebalance
