// Package copier copies the records of linked partitions from their source cluster, on the brokers that lead them. It
// checks that each local log is a prefix of the source's, and then lets a broker/fetcher append to it. After a
// retriable failure it compares the logs again. It keeps no durable state: copying resumes at the log end offset.
//
// Package node runs it, and the controller (cluster/link) reads its reports. It never changes the state of a link.
package copier
