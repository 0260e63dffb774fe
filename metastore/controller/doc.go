// Package controller contains the decisions of the controller, the leader of the metadata quorum: replica placement,
// broker registration and fencing, ISR changes and leader elections. Its functions are pure, from an image to the
// commands that carry the outcome.
//
// The controller calls them, and so does broker/api for new topics. The package does no I/O, reads no clock and never
// changes an image: a decision takes effect only as a command in the log.
package controller
