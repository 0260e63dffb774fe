package raftlog

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/state"
)

// End returns the term and index of the last entry in a raft database, whether it is in the log or in a snapshot, or
// zeros if there is none. It does not modify the database.
func End(db *state.DB) (term, index uint64, err error) {
	snapshots, err := (&Snapshots{keys: db.Space(state.SpaceRaftSnapshot)}).finished()
	if err != nil {
		return 0, 0, err
	}
	if len(snapshots) > 0 {
		term, index = snapshots[0].term, snapshots[0].index
	}
	key, value, err := db.Space(state.SpaceRaftLog).Last()
	if err != nil {
		return 0, 0, fmt.Errorf("find the end of the metadata log: %w", err)
	}
	if len(key) != 8 || binary.BigEndian.Uint64(key) <= index {
		return term, index, nil
	}
	var last raft.Log
	err = parseEntry(binary.BigEndian.Uint64(key), value, &last)
	return last.Term, last.Index, err
}
