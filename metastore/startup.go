package metastore

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/state"
)

// recover checks at startup that the log, the snapshots and the state database are consistent. The database is written
// unsynced, so a power loss may roll it back, which replaying the log repairs. But the database must not be ahead of
// both the log and the snapshots, and the log must follow the newest snapshot without a gap.
func (s *Store) recover() error {
	applied, err := appliedIndex(s.options.State)
	if err != nil {
		return err
	}
	unfinished, err := s.stable.Get([]byte(recoveringKey))
	switch {
	case err != nil:
		return err
	case len(unfinished) > 0 && !s.options.recovering:
		return errRecovering
	case len(unfinished) > 0:
		applied = min(applied, s.end()) // the state may be ahead of the log, which the recovery repairs
	}
	first, last := s.logRange()
	snapshots, err := s.snapshots.List()
	if err != nil {
		return err
	}
	if len(snapshots) == 0 {
		switch {
		case applied > last:
			return fmt.Errorf("the metadata log in %s ends at %d, but the state has applied %d commands: restore the log's "+
				"directory as it was", s.options.Dir, last, applied)
		case last == 0 && s.options.Cluster == nil:
			return s.bootstrap(raft.ServerAddress(serverID(s.options.NodeID)))
		case last == 0:
			return s.clearUnfinished(0) // Run finds or creates the cluster
		case first > 1:
			return fmt.Errorf("the metadata log in %s starts at %d and has no snapshot: restore the directory as it was",
				s.options.Dir, first)
		}
		return s.clearUnfinished(applied)
	}
	return s.recoverFromSnapshot(applied, snapshots[0])
}

// end returns the last index of the log or of the newest snapshot, whichever is higher.
func (s *Store) end() uint64 {
	_, last := s.logRange()
	if snapshots, err := s.snapshots.List(); err == nil && len(snapshots) > 0 {
		last = max(last, snapshots[0].Index)
	}
	return last
}

func (s *Store) logRange() (first, last uint64) {
	// Both indexes are kept in memory. The methods return an error only to satisfy raft's interface.
	first, _ = s.log.FirstIndex()
	last, _ = s.log.LastIndex()
	return first, last
}

func (s *Store) recoverFromSnapshot(applied uint64, newest *raft.SnapshotMeta) error {
	first, last := s.logRange()
	switch {
	case applied > max(last, newest.Index):
		return fmt.Errorf("the metadata log in %s ends at %d, but the state has applied %d commands: restore the log's "+
			"directory as it was", s.options.Dir, max(last, newest.Index), applied)
	case last > newest.Index && first > newest.Index+1:
		return fmt.Errorf("the metadata log in %s starts at %d, but its snapshot ends at %d: restore the directory as it was",
			s.options.Dir, first, newest.Index)
	case applied > newest.Index:
		return nil
	}
	if err := s.dropReplacedLog(newest); err != nil || applied == newest.Index {
		return err
	}
	// Raft's snapshot index also counts non-command entries, so read the applied index from the snapshot's header.
	_, source, err := s.snapshots.Open(newest.ID)
	if err != nil {
		return err
	}
	_, index, err := openSnapshot(source)
	if err = errors.Join(err, source.Close()); err != nil {
		return err
	}
	s.restoreAtStart = applied < index
	return s.clearUnfinished(applied)
}

// dropReplacedLog completes an interrupted snapshot installation. It deletes the raft log if the log ends before the
// newest snapshot, or has a different term at the snapshot's index. Such a log may contain entries that were never
// committed.
func (s *Store) dropReplacedLog(newest *raft.SnapshotMeta) error {
	first, last := s.logRange()
	if last == 0 {
		return nil
	}
	if last >= newest.Index {
		var entry raft.Log
		switch err := s.log.GetLog(newest.Index, &entry); {
		case errors.Is(err, raft.ErrLogNotFound): // the log continues after the snapshot
			return nil
		case err != nil || entry.Term == newest.Term:
			return err
		}
	}
	return s.log.DeleteRange(first, last)
}

// clearUnfinished empties the replicated key spaces if there is no applied index, so that the state is not rebuilt on
// top of leftover keys.
func (s *Store) clearUnfinished(applied uint64) error {
	if applied != 0 {
		return nil
	}
	batch := s.options.State.NewBatch()
	defer batch.Close()
	for _, space := range state.ReplicatedSpaces() {
		batch.DeleteRange(space, state.Range{})
	}
	return batch.Commit(state.Unsynced)
}

// currentTermKey is the key under which raft keeps the current term in the stable store.
const currentTermKey = "CurrentTerm"

// bootstrap starts the log with a configuration in which this node is the only voter. It makes the same two writes as
// raft.BootstrapCluster but, unlike that function, can be retried after a crash between them.
func (s *Store) bootstrap(address raft.ServerAddress) error {
	term, err := s.stable.GetUint64([]byte(currentTermKey))
	if err != nil {
		return err
	}
	if term == 0 {
		if err := s.stable.SetUint64([]byte(currentTermKey), 1); err != nil {
			return err
		}
	}
	configuration := raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Voter, ID: serverID(s.options.NodeID), Address: address},
	}}
	entry := &raft.Log{
		Index: 1, Term: max(term, 1), Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configuration),
	}
	if err := s.log.StoreLog(entry); err != nil {
		return err
	}
	return s.clearUnfinished(0)
}
