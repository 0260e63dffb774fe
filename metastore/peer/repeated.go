package peer

import (
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// A leader repeats messages after a lost response, and for a moment replicates twice to a node that has rejoined. The
// library rejects entries that follow a snapshot once it has later ones, and then installs that snapshot again. That
// discards acknowledged entries, and it panics when it misses them.

// Stores are those of the raft that a transport serves.
type Stores struct {
	Log       raft.LogStore
	Snapshots raft.SnapshotStore
}

// SetStores makes repeated messages harmless from now on.
func (t *Transport) SetStores(stores Stores) { t.stores.Store(&stores) }

// skipRepeated removes from a message what this node already has. It returns a response if raft must not get the
// message. Raft must not be handling another one.
func (t *Transport) skipRepeated(rpc raft.RPC) (response any, err error) {
	stores := t.stores.Load()
	if stores == nil {
		return nil, nil
	}
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return nil, stores.trim(request)
	case *raft.InstallSnapshotRequest:
		if has, err := stores.has(request.LastLogIndex, request.LastLogTerm); !has {
			return nil, err
		}
		installed := &raft.InstallSnapshotResponse{Term: request.Term, Success: true}
		if local := t.local.Load(); local != nil {
			installed.Term = max(request.Term, (*local).CurrentTerm())
		}
		_, err := io.Copy(io.Discard, rpc.Reader)
		return installed, err
	}
	return nil, nil
}

// has reports whether the log or the newest snapshot includes an entry, and thus all before it.
func (s *Stores) has(index, term uint64) (bool, error) {
	var entry raft.Log
	if s.Log.GetLog(index, &entry) == nil && entry.Term == term {
		return true, nil
	}
	end, err := s.snapshotWith(index, term)
	return end > 0, err
}

// snapshotWith returns the index of the newest snapshot if that includes an entry of a leader, or 0. A higher term at a
// lower index is that of a recovered quorum, whose history replaces this one.
func (s *Stores) snapshotWith(index, term uint64) (uint64, error) {
	snapshots, err := s.Snapshots.List()
	if err != nil || len(snapshots) == 0 || index > snapshots[0].Index || term > snapshots[0].Term {
		return 0, err
	}
	return snapshots[0].Index, nil
}

// trim makes a request continue the newest snapshot if that includes its previous entry.
func (s *Stores) trim(request *raft.AppendEntriesRequest) error {
	last, err := s.Log.LastIndex()
	if err != nil || isHeartbeat(request) || last > 0 && request.PrevLogEntry == last {
		return err
	}
	end, err := s.snapshotWith(request.PrevLogEntry, request.PrevLogTerm)
	if end == 0 {
		return err
	}
	request.Entries = slices.DeleteFunc(request.Entries, func(entry *raft.Log) bool { return entry.Index <= end })
	request.PrevLogEntry, request.PrevLogTerm = 0, 0 // raft then compares only the entries
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, end+uint64(len(request.Entries)))
	return nil
}
