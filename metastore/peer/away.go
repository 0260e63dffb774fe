package peer

import (
	"time"

	"github.com/hashicorp/raft"
)

// unreachableTimeout is the longest that AppendEntries waits for an unreachable node. Raft sees the whole wait as one
// failure. Failing fast would grow raft's backoff to ten seconds, and delay replication when the node returns.
const unreachableTimeout = 5 * time.Minute

// awaitContact waits until one of raft's heartbeats reaches a node, for at most unreachableTimeout.
func (t *Transport) awaitContact(id raft.ServerID) {
	t.mu.Lock()
	contact := t.away[id]
	if contact == nil {
		contact = make(chan struct{})
		t.away[id] = contact
	}
	t.mu.Unlock()
	timeout := time.NewTimer(unreachableTimeout)
	defer timeout.Stop()
	select {
	case <-contact:
	case <-timeout.C:
	case <-t.closed:
	}
}

// inContact records that a heartbeat has reached a node, which ends awaitContact.
func (t *Transport) inContact(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if contact := t.away[id]; contact != nil {
		close(contact)
		delete(t.away, id)
	}
}
