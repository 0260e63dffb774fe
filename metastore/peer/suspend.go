package peer

import (
	"errors"
	"fmt"
)

// errSuspended rejects raft messages to and from a node whose metadata disk hangs. Other nodes recognize it by its
// text, which must not change.
var errSuspended = errors.New("the metadata disk of the node hangs")

// Suspend sets whether raft messages to and from this node, except outgoing snapshots, are rejected. It is used while
// the metadata disk hangs. Raft sends heartbeats without touching the disk, so a leader in that state would otherwise
// never be replaced, and incoming messages would pile up.
func (t *Transport) Suspend(suspended bool) { t.suspended.Store(suspended) }

// unreachableIfSuspended wraps errSuspended in errUnreachable, so that AppendEntries waits for a suspended node as it
// does for one that is down.
func unreachableIfSuspended(err error) error {
	if err != nil && err.Error() == errSuspended.Error() {
		return fmt.Errorf("%w: %w", errUnreachable, err)
	}
	return err
}
