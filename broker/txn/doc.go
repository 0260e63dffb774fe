// Package txn is the transaction coordinator. It manages producer ids and epochs, the partitions and outcome of each
// transaction, and the markers that report the outcome to the partitions. Each transactional id is a pure state
// machine: Transaction takes an event and returns a Decision. A Coordinator runs them on a coordinator.Runtime for the
// partitions of __transaction_state that this broker leads, in Kafka's record format. It acknowledges a change only
// after the change is committed.
//
// The handlers of broker/api call it, including Produce and TxnOffsetCommit. It sends markers to the partitions through
// the Markers that the node provides.
package txn
