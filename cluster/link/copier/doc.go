// Package copier copies the records of linked partitions from their source, on the brokers that lead them. It compares
// each log with the source, then lets a broker/fetcher append to it until anything fails, and compares again. It stores
// nothing: the position is the end of the log. node runs it, and the controller's task in cluster/link reads its
// reports. It never changes the state of a link.
package copier
