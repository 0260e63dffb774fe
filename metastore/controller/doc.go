// Package controller contains the decision logic of the controller, the leader of the metadata quorum: replica
// placement, broker registration and fencing, ISR changes and leader elections. Its functions take an image, and return
// the commands or partition changes to propose. Some also update in-memory state, such as Sessions.
//
// The package does no I/O, reads no clock and never changes an image: a decision takes effect only as a command in the
// log.
package controller
