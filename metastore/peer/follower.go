package peer

import (
	"sync"

	"github.com/hashicorp/raft"
)

// follower is the leader's replication state for one node, used to send it new commit indexes immediately. Raft sends
// them only with the next entries or after Config.CommitTimeout, which would delay that node's view of the metadata.
type follower struct {
	address raft.ServerAddress

	mu       sync.Mutex // guards the fields below
	sends    bool       // a request from raft is in flight
	tells    bool       // a goroutine is sending the commit index
	position raft.AppendEntriesRequest
	told     uint64 // the commit index last sent to the follower
}

func (t *Transport) follower(address raft.ServerAddress) *follower {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.followers[address]
	if f == nil {
		f = &follower{address: address}
		t.followers[address] = f
	}
	return f
}

func (f *follower) begin() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sends = true
}

// end records the completion of an AppendEntries request. If good is set, the follower's log matches the leader's up to
// the end of the request. Otherwise its position becomes unknown.
func (f *follower) end(args *raft.AppendEntriesRequest, good bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sends = false
	if !good {
		f.position = raft.AppendEntriesRequest{}
		return
	}
	f.position = *args
	f.position.Entries = nil
	if n := len(args.Entries); n > 0 {
		last := args.Entries[n-1]
		f.position.PrevLogEntry, f.position.PrevLogTerm = last.Index, last.Term
	}
	f.told = min(args.LeaderCommitIndex, f.position.PrevLogEntry)
}

// commitUpdate returns an empty AppendEntries request with the new commit index, capped at the follower's last matching
// entry. It returns false, and clears f.tells, if there is nothing to send or a raft request is in flight. A commit
// from a later term than the follower's last request is not sent, because another leader may since have committed
// different entries at those indexes.
func (f *follower) commitUpdate(committed place) (raft.AppendEntriesRequest, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	news := f.position
	news.LeaderCommitIndex = min(committed.index, news.PrevLogEntry)
	if f.sends || news.LeaderCommitIndex <= f.told || committed.term > news.Term {
		f.tells = false
		return news, false
	}
	f.told = news.LeaderCommitIndex
	return news, true
}

// mayTell reports whether the caller may send the commit index, and if so sets f.tells. It returns false while another
// goroutine is doing so, or a raft request is in flight.
func (f *follower) mayTell() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tells || f.sends {
		return false
	}
	f.tells = true
	return true
}

// place is the position of a log entry.
type place struct{ index, term uint64 }

// Committed records the last committed entry, and sends its index to the followers in the background. It is safe to
// call on a former leader, which may still have follower state; see commitUpdate.
func (t *Transport) Committed(index, term uint64) {
	t.committed.Store(&place{index: index, term: term})
	t.mu.Lock()
	followers := make([]*follower, 0, len(t.followers))
	for _, f := range t.followers {
		followers = append(followers, f)
	}
	t.mu.Unlock()
	for _, f := range followers {
		t.tell(f)
	}
}

func (t *Transport) lastCommitted() place {
	if last := t.committed.Load(); last != nil {
		return *last
	}
	return place{}
}

// tell sends the commit index to a follower in the background, until it is up to date.
func (t *Transport) tell(f *follower) {
	if !f.mayTell() {
		return
	}
	news, some := f.commitUpdate(t.lastCommitted())
	if !some {
		return
	}
	t.spawn(func() {
		for some {
			// An error can be ignored: raft's next request carries the commit index too.
			_ = t.call(f.address, raftAppend, &news, &raft.AppendEntriesResponse{})
			news, some = f.commitUpdate(t.lastCommitted())
		}
	})
}
