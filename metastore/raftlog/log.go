package raftlog

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/state"
)

// Log is raft's log store. Entries are durable once StoreLogs returns.
type Log struct {
	db      *state.DB
	entries *state.Keyspace
	// conflict is the index that was passed to ConflictAt, or 0.
	conflict atomic.Uint64

	mu      sync.Mutex // guards the fields below
	first   uint64     // the index of the oldest entry; 0 if the log is empty
	last    uint64
	weights weights

	reading sync.RWMutex // held while an entry is read; guards the field below
	closed  bool
}

var (
	_ raft.LogStore          = (*Log)(nil)
	_ raft.MonotonicLogStore = (*Log)(nil)
)

// NewLog opens the raft log stored in db, which may be empty.
func NewLog(db *state.DB) (*Log, error) {
	l := &Log{db: db, entries: db.Space(state.SpaceRaftLog)}
	for _, end := range []struct {
		find  func() (key, value []byte, err error)
		index *uint64
	}{{l.entries.First, &l.first}, {l.entries.Last, &l.last}} {
		key, _, err := end.find()
		if err != nil {
			return nil, fmt.Errorf("find the first and last entries of the metadata log: %w", err)
		}
		if len(key) == 8 {
			*end.index = binary.BigEndian.Uint64(key)
		}
	}
	return l, nil
}

// FirstIndex is the index of the oldest entry, 0 if there is none.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first, nil
}

// LastIndex is the index of the newest entry, 0 if there is none.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last, nil
}

// Close must be called before the database is closed. It waits for running reads and prevents new ones, because raft's
// metrics goroutine reads the log even after raft.Shutdown.
func (l *Log) Close() {
	l.reading.Lock()
	defer l.reading.Unlock()
	l.closed = true
}

// GetLog reads one entry. After Close it returns raft.ErrLogNotFound.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	l.reading.RLock()
	defer l.reading.RUnlock()
	if l.closed {
		return raft.ErrLogNotFound
	}
	value, err := l.entries.Get(entryKey(index))
	if err != nil {
		return fmt.Errorf("read entry %d of the metadata log: %w", index, err)
	}
	if value == nil && index != 0 && l.conflict.CompareAndSwap(index, 0) {
		*entry = raft.Log{Index: index, Type: raft.LogNoop}
		return nil
	}
	if value == nil {
		return raft.ErrLogNotFound
	}
	return parseEntry(index, value, entry)
}

// ConflictAt makes the next GetLog that finds no entry at index return an entry of term 0 instead, which conflicts with
// every real entry. An index of 0 cancels this.
func (l *Log) ConflictAt(index uint64) { l.conflict.Store(index) }

// StoreLog appends one entry.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries with one sync for all of them.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	batch := l.db.NewBatch()
	defer batch.Close()
	sizes := make([]int, len(entries))
	for i, entry := range entries {
		value := appendEntry(nil, entry)
		sizes[i] = len(value)
		batch.Set(state.SpaceRaftLog, entryKey(entry.Index), value)
	}
	if err := batch.Commit(state.Synced); err != nil {
		return fmt.Errorf("append to the metadata log: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == 0 {
		l.first = entries[0].Index
	}
	l.last = entries[len(entries)-1].Index
	for i, entry := range entries {
		l.weights.add(entry.Index, sizes[i])
	}
	return nil
}

// DeleteRange removes the entries from min to max, both included: a prefix that a snapshot covers, or a suffix that
// another leader has replaced.
func (l *Log) DeleteRange(min, max uint64) error {
	batch := l.db.NewBatch()
	defer batch.Close()
	batch.DeleteRange(state.SpaceRaftLog, state.Range{Start: entryKey(min), End: entryKey(max + 1)})
	if err := batch.Commit(state.Synced); err != nil {
		return fmt.Errorf("truncate the metadata log: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.last == 0, min <= l.first && max >= l.last:
		l.first, l.last = 0, 0
	case min <= l.first:
		l.first = max + 1
		l.weights.cut(l.first)
	case max >= l.last:
		l.last = min - 1
	}
	return nil
}

// IsMonotonic implements raft.MonotonicLogStore. It makes raft delete the whole log when it installs a snapshot,
// instead of leaving a gap, which the startup check does not allow.
func (l *Log) IsMonotonic() bool { return true }
