// Package selfcheck finds out whether a node of a cluster can serve: whether its disks respond and have space, and
// whether it is in contact with the controller and its peers. It reports that to the controller, makes the broker step
// aside where it cannot follow the metadata, and decides on readiness. Package node runs it. It never elects a leader:
// that is the controller's decision.
package selfcheck
