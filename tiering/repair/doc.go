// Package repair tracks the objects of a log that are missing from the bucket or corrupt, and replaces them.
//
// Reads, verification and local retention report objects to a node's Tracker, which checks them and protects their
// local segments. The Repairer tells the other replicas, and on the leader uploads the records again from an in-sync
// replica. Neither makes a request while no object is suspected and no local segment is to be deleted.
package repair
