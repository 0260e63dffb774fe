// Package quorum decides the membership of the metadata quorum. Form decides whether a node without metadata creates a
// cluster, joins one or waits. Next decides the leader's next change to raft's configuration.
//
// metastore.Store gathers their input and executes their decisions. They are pure: no clock, network or state. Their
// tests are text files in testdata.
package quorum
