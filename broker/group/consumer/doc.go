// Package consumer is the state machine of one group of the consumer protocol (KIP-848). It takes a heartbeat and
// returns records and a response. The group epoch increases when a change of members, subscriptions or topics requires
// a new target assignment, which broker/group/assignor then computes. Each member reconciles at its own pace: it
// revokes partitions before it receives new ones, and never receives one that another member still owns. Members of the
// classic protocol can take part.
//
// broker/group runs it. It reads no clock, takes no lock and never waits.
package consumer
