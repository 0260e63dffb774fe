// Package repair tracks the objects of a log that are missing from the bucket or corrupt, and replaces them.
//
// Reads, verification and local retention report suspect objects to a node's Tracker, which checks them and keeps the
// corresponding local segments from being deleted. The Repairer notifies the other replicas and, on the leader, uploads
// the records again from an in-sync replica. Neither accesses the bucket unless an object is suspect or local segments
// are about to be deleted.
package repair
