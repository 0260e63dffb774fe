package raftlog

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/state"
)

// Stable implements raft.StableStore, which holds raft's current term and vote. Every write is synced before it
// returns.
type Stable struct {
	db *state.DB
}

var _ raft.StableStore = (*Stable)(nil)

// NewStable returns a Stable backed by db.
func NewStable(db *state.DB) *Stable { return &Stable{db: db} }

// Set stores a value.
func (s *Stable) Set(key, value []byte) error {
	batch := s.db.NewBatch()
	defer batch.Close()
	batch.Set(state.SpaceRaftStable, key, value)
	if err := batch.Commit(state.Synced); err != nil {
		return fmt.Errorf("store raft's %s: %w", key, err)
	}
	return nil
}

// Get returns the value for key, or nil if key is absent.
func (s *Stable) Get(key []byte) ([]byte, error) {
	value, err := s.db.Space(state.SpaceRaftStable).Get(key)
	if err != nil {
		return nil, fmt.Errorf("read raft's %s: %w", key, err)
	}
	return value, nil
}

// Raft writes its vote as two values, first the term and then the candidate.
const (
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

// SetUint64 stores a number, 8 bytes big endian. Storing the term of a vote also deletes the previous candidate.
// Otherwise a crash between raft's two writes would leave a vote that was never cast, which raft would repeat without
// checking the candidate's log.
func (s *Stable) SetUint64(key []byte, value uint64) error {
	if string(key) != voteTermKey {
		return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	batch.Set(state.SpaceRaftStable, key, binary.BigEndian.AppendUint64(nil, value))
	batch.Delete(state.SpaceRaftStable, []byte(voteCandidateKey))
	if err := batch.Commit(state.Synced); err != nil {
		return fmt.Errorf("store raft's %s: %w", key, err)
	}
	return nil
}

// ForRaft returns the stable store to pass to raft. Raft panics if it cannot store its term, so this store suppresses
// that error once the database has failed. This is safe because the node is then stopping, and can no longer store a
// vote or an entry.
func (s *Stable) ForRaft() raft.StableStore { return runningStable{s} }

type runningStable struct{ *Stable }

const currentTermKey = "CurrentTerm"

func (s runningStable) SetUint64(key []byte, value uint64) error {
	err := s.Stable.SetUint64(key, value)
	if string(key) == currentTermKey && s.db.Failed() {
		return nil
	}
	return err
}

// GetUint64 returns the number stored under key, or 0 if key is absent.
func (s *Stable) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	switch {
	case err != nil:
		return 0, err
	case value == nil:
		return 0, nil
	case len(value) != 8:
		return 0, fmt.Errorf("raft's %s is corrupt: %d bytes, expected 8", key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}
