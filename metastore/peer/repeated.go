package peer

import (
	"errors"
	"io"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"
)

// A leader can send a message twice: after a lost response, or when it briefly runs two replication loops for a node
// that has rejoined. A hashicorp/raft follower rejects repeated entries that directly follow its snapshot if it already
// has later entries, and then installs that snapshot again. That discards acknowledged entries, and raft panics when it
// needs them. This file filters out such repeats.

// history gives access to the local raft's log and snapshot position.
type history struct {
	raft *raft.Raft
	log  Log
}

// Log is the part of this node's raft log store that the transport uses.
type Log interface {
	GetLog(index uint64, entry *raft.Log) error
	LastIndex() (uint64, error)
	// ConflictAt makes the next GetLog that finds no entry at index return an entry with a conflicting term instead. An
	// index of 0 cancels this.
	ConflictAt(index uint64)
}

// SetHistory gives the transport the local raft and its log, which it needs to filter out repeated messages.
func (t *Transport) SetHistory(local *raft.Raft, log Log) {
	t.history.Store(&history{local, log})
}

// skipRepeated trims the entries that this node's snapshot covers from an AppendEntries request. For an InstallSnapshot
// whose contents the node already has, it returns the response itself, and the request must not be passed to raft. The
// caller must hold t.turn.
func (t *Transport) skipRepeated(rpc raft.RPC) (response any, err error) {
	h := t.history.Load()
	if h == nil {
		return nil, nil
	}
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		err := h.trim(request)
		h.forgetReplacedLog(request)
		return nil, err
	case *raft.InstallSnapshotRequest:
		if has, err := h.has(request.LastLogIndex, request.LastLogTerm); !has {
			return nil, err
		}
		_, err := io.Copy(io.Discard, rpc.Reader)
		return &raft.InstallSnapshotResponse{Term: max(request.Term, h.raft.CurrentTerm()), Success: true}, err
	}
	return nil, nil
}

// has reports whether the log or the newest snapshot includes the entry at index and term, and therefore all entries
// before it.
func (h *history) has(index, term uint64) (bool, error) {
	var entry raft.Log
	if h.log.GetLog(index, &entry) == nil && entry.Term == term {
		return true, nil
	}
	end, err := h.snapshotWith(index, term)
	return end > 0, err
}

// snapshotWith returns the last index of the newest snapshot if that snapshot includes the leader's entry at index and
// term, and otherwise 0. An entry with a lower index but a higher term is not included: it comes from a quorum
// recovery, whose log replaces this node's.
func (h *history) snapshotWith(index, term uint64) (uint64, error) {
	// Ask raft instead of the snapshot store, which may list a snapshot that raft failed to restore.
	stats := h.raft.Stats()
	lastIndex, indexErr := strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	lastTerm, termErr := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	if err := errors.Join(indexErr, termErr); err != nil || index > lastIndex || term > lastTerm {
		return 0, err
	}
	return lastIndex, nil
}

// trim removes the entries that the newest snapshot covers from a request whose previous entry is in that snapshot.
func (h *history) trim(request *raft.AppendEntriesRequest) error {
	last, err := h.log.LastIndex()
	if err != nil || isHeartbeat(request) || last > 0 && request.PrevLogEntry == last {
		return err
	}
	end, err := h.snapshotWith(request.PrevLogEntry, request.PrevLogTerm)
	if end == 0 {
		return err
	}
	request.Entries = slices.DeleteFunc(request.Entries, func(entry *raft.Log) bool { return entry.Index <= end })
	request.PrevLogEntry, request.PrevLogTerm = 0, 0 // makes raft skip its check of the previous entry
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, end+uint64(len(request.Entries)))
	return nil
}

// forgetReplacedLog lets raft append entries after a snapshot has replaced a longer log. hashicorp/raft deletes that
// log but keeps its last index cached, and then rejects new entries up to that index because it cannot read the old
// ones. Simulating a conflict at the first new entry makes it accept them and reset the cached index.
func (h *history) forgetReplacedLog(request *raft.AppendEntriesRequest) {
	var first uint64
	if last, err := h.log.LastIndex(); err == nil && last == 0 && len(request.Entries) > 0 && request.PrevLogEntry == 0 &&
		request.Entries[0].Index <= h.raft.LastIndex() && request.Term >= h.raft.CurrentTerm() {
		first = request.Entries[0].Index
	}
	h.log.ConflictAt(first)
}
