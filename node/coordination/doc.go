// Package coordination connects the group and transaction coordinators to a node: the internal topic partitions that
// this broker leads, the topics and settings in the metadata, a store for coordinator state, and the writing of
// transaction markers. A node creates Coordinators and notifies them of changes. The behaviour of groups and
// transactions is in broker/group and broker/txn.
package coordination
