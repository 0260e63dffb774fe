// Package selfcheck determines whether a node of a cluster can serve: whether its disks respond and have space, and
// whether it can reach the controller and its peers. It reports the result to the controller, makes the broker reject
// writes when it cannot follow the metadata, and decides on readiness. Package node runs it. It never elects a leader,
// which is the controller's decision.
package selfcheck
