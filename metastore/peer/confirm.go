package peer

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Acks records which nodes have accepted this node as their leader, and how recently. Raft's VerifyLeader cannot be
// used for that: it counts nodes without a vote, and responses to requests that were sent before the call.
type Acks struct {
	mu      sync.Mutex // guards the fields below
	round   uint64
	last    map[raft.ServerAddress]ack
	changed chan struct{} // closed when a node acknowledges a newer term or round; nil until Count needs it
}

// ack records the term and the round (see Acks.NewRound) in which an acknowledged request was sent.
type ack struct{ term, round uint64 }

// Acks returns the record of which nodes have acknowledged this node as their leader.
func (t *Transport) Acks() *Acks { return &t.acks }

// callAppend sends an AppendEntries request and records the response.
func (t *Transport) callAppend(
	target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	sent := ack{term: args.Term, round: t.acks.current()}
	err := t.call(target, raftAppend, args, resp)
	if err == nil && resp.Term == args.Term {
		t.acks.record(target, sent)
	}
	return err
}

// NewRound starts a round of acknowledgements, and returns its number to pass to Count. Only requests sent after the
// call count toward it.
func (a *Acks) NewRound() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.round++
	return a.round
}

func (a *Acks) current() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.round
}

func (a *Acks) record(from raft.ServerAddress, next ack) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last := a.last[from]; next.term < last.term || next.term == last.term && next.round <= last.round {
		return
	}
	if a.last == nil {
		a.last = map[raft.ServerAddress]ack{}
	}
	a.last[from] = next
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

// Count returns how many of nodes have acknowledged a request that was sent in term, during round or later. It also
// returns a channel that is closed when the count may have changed.
func (a *Acks) Count(nodes []raft.ServerAddress, term, round uint64) (count int, changed <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, node := range nodes {
		if last := a.last[node]; last.term == term && last.round >= round {
			count++
		}
	}
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return count, a.changed
}
