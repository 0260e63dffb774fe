package raftlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/state"
)

const (
	// chunkBytes is how much of a snapshot is kept under one key: far below the size of a memtable, and large enough
	// that a snapshot has few keys.
	chunkBytes = 256 << 10
	// retained is the number of snapshots to keep: the newest, and the one before it in case the newest is corrupt.
	retained = 2
)

// Snapshots stores raft's snapshots, each as numbered chunks plus a description, under a unique snapshot number. The
// description is written last, so chunks without a description belong to an unfinished snapshot.
type Snapshots struct {
	db     *state.DB
	keys   *state.Keyspace
	logger *slog.Logger

	mu   sync.Mutex // guards the field below
	next uint64     // number of the next snapshot
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

// NewSnapshots opens the snapshot store in db, and deletes the chunks of unfinished snapshots.
func NewSnapshots(db *state.DB, logger *slog.Logger) (*Snapshots, error) {
	s := &Snapshots{db: db, keys: db.Space(state.SpaceRaftSnapshot), logger: logger, next: 1}
	numbers, err := s.numbers()
	if err != nil {
		return nil, err
	}
	if len(numbers) > 0 {
		s.next = numbers[len(numbers)-1] + 1
	}
	if err := s.removeUnfinished(numbers); err != nil {
		return nil, err
	}
	return s, nil
}

// removeUnfinished deletes the chunks of all snapshots whose numbers are not in finished, which must be sorted.
func (s *Snapshots) removeUnfinished(finished []uint64) error {
	batch := s.db.NewBatch()
	defer batch.Close()
	start := chunkKey(0, 0)
	for _, number := range append(finished, 0) {
		gap := state.Range{Start: start, End: chunkKey(number, 0)}
		if number == 0 {
			gap.End = state.Prefix([]byte{chunkPrefix}).End
		}
		start = chunkKey(number+1, 0)
		used, err := s.keys.Any(gap)
		if err != nil {
			return fmt.Errorf("find unfinished snapshots: %w", err)
		}
		if used {
			batch.DeleteRange(state.SpaceRaftSnapshot, gap)
		}
	}
	if batch.Empty() {
		return nil
	}
	s.logger.Info("removed an unfinished metadata snapshot")
	if err := batch.Commit(state.Unsynced); err != nil {
		return fmt.Errorf("remove unfinished snapshots: %w", err)
	}
	return nil
}

// numbers lists the numbers of the finished snapshots in ascending order.
func (s *Snapshots) numbers() ([]uint64, error) {
	var numbers []uint64
	err := s.keys.Scan([]byte{descriptionPrefix}, func(key, _ []byte) error {
		numbers = append(numbers, binary.BigEndian.Uint64(key[1:]))
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the snapshots: %w", err)
	}
	return numbers, nil
}

// Create starts writing a snapshot, which becomes visible when the returned sink is closed.
func (s *Snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64,
	_ raft.Transport,
) (raft.SnapshotSink, error) {
	s.mu.Lock()
	number := s.next
	s.next++
	s.mu.Unlock()
	return &sink{store: s, number: number, description: description{
		version:            version,
		index:              index,
		term:               term,
		configurationIndex: configurationIndex,
		configuration:      raft.EncodeConfiguration(configuration),
	}}, nil
}

// List describes the finished snapshots, newest first: by term and index, not by when they were written.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.finished()
	if err != nil {
		return nil, err
	}
	metas := make([]*raft.SnapshotMeta, len(all))
	for i, snapshot := range all {
		metas[i] = snapshot.meta(snapshot.number)
	}
	return metas, nil
}

// numbered is a snapshot's description with its number.
type numbered struct {
	description
	number uint64
}

func newestFirst(a, b numbered) int {
	return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.number, a.number))
}

// finished returns the descriptions of the finished snapshots, newest first.
func (s *Snapshots) finished() ([]numbered, error) {
	var all []numbered
	err := s.keys.Scan([]byte{descriptionPrefix}, func(key, value []byte) error {
		number := binary.BigEndian.Uint64(key[1:])
		d, err := parseDescription(number, slices.Clone(value))
		all = append(all, numbered{description: d, number: number})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the snapshots: %w", err)
	}
	slices.SortFunc(all, newestFirst)
	return all, nil
}

// getter reads keys of the snapshot space, from the database or from a frozen view of it.
type getter interface {
	Get(key []byte) ([]byte, error)
}

func (s *Snapshots) describe(from getter, number uint64) (description, error) {
	value, err := from.Get(descriptionKey(number))
	if err != nil {
		return description{}, fmt.Errorf("read snapshot %d: %w", number, err)
	}
	if value == nil {
		return description{}, fmt.Errorf("snapshot %d no longer exists", number)
	}
	return parseDescription(number, value)
}

// Open opens a finished snapshot. The reader stays valid if the snapshot is deleted meanwhile. If the content is
// corrupt, reading ends with an error other than io.EOF.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	number, err := strconv.ParseUint(id, 10, 64)
	if err != nil {
		return nil, nil, fmt.Errorf("%q is not a snapshot id", id)
	}
	frozen := s.db.Snapshot()
	r := &reader{frozen: frozen, number: number}
	if r.description, err = s.describe(r, number); err != nil {
		return nil, nil, errors.Join(err, frozen.Close())
	}
	return r.description.meta(number), r, nil
}

// sink writes one snapshot. A snapshot larger than one chunk bypasses the write-ahead log, so that it does not delay
// raft's appends.
type sink struct {
	store       *Snapshots
	number      uint64
	description description
	pending     []byte
	bulk        *state.Bulk // receives the chunks of a large snapshot; nil until the first chunk is flushed
	finished    bool
}

func (s *sink) ID() string { return strconv.FormatUint(s.number, 10) }

func (s *sink) Write(data []byte) (int, error) {
	written := len(data)
	for len(data) > 0 {
		if len(s.pending) == chunkBytes {
			if err := s.flush(); err != nil {
				return 0, err
			}
		}
		part := data[:min(len(data), chunkBytes-len(s.pending))]
		s.pending = append(s.pending, part...)
		data = data[len(part):]
	}
	return written, nil
}

func (s *sink) flush() error {
	if s.bulk == nil {
		s.bulk = s.store.db.NewBulk()
	}
	if err := s.bulk.Set(state.SpaceRaftSnapshot, s.take(), s.pending); err != nil {
		return fmt.Errorf("write snapshot %d: %w", s.number, err)
	}
	s.pending = s.pending[:0]
	return nil
}

// take adds the pending bytes to the description as the next chunk, and returns its key.
func (s *sink) take() []byte {
	key := chunkKey(s.number, s.description.chunks)
	s.description.chunks++
	s.description.size += int64(len(s.pending))
	s.description.checksum = crc32.Update(s.description.checksum, castagnoli(), s.pending)
	return key
}

// Close makes the snapshot durable, and deletes old snapshots beyond the number retained. It is idempotent, because
// both raft and the state machine may call it.
func (s *sink) Close() error {
	if s.finished {
		return nil
	}
	s.finished = true
	batch := s.store.db.NewBatch()
	defer batch.Close()
	if s.bulk != nil {
		err := s.flush()
		if err == nil {
			err = s.bulk.Commit()
		}
		if err = errors.Join(err, s.bulk.Close()); err != nil {
			return fmt.Errorf("write snapshot %d: %w", s.number, err)
		}
	} else if len(s.pending) > 0 {
		batch.Set(state.SpaceRaftSnapshot, s.take(), s.pending)
	}
	all, err := s.store.finished()
	if err != nil {
		return err
	}
	all = append(all, numbered{description: s.description, number: s.number})
	slices.SortFunc(all, newestFirst)
	batch.Set(state.SpaceRaftSnapshot, descriptionKey(s.number), s.description.append(nil))
	for _, old := range all[min(retained, len(all)):] {
		if old.number != s.number { // keep the one just written, even if it is older, because raft will open it
			batch.Delete(state.SpaceRaftSnapshot, descriptionKey(old.number))
			batch.DeleteRange(state.SpaceRaftSnapshot, chunksOf(old.number))
		}
	}
	if err := batch.Commit(state.Synced); err != nil {
		return fmt.Errorf("finish snapshot %d: %w", s.number, err)
	}
	return nil
}

// Cancel drops what was written.
func (s *sink) Cancel() error {
	if s.finished || s.bulk == nil {
		s.finished = true
		return nil
	}
	s.finished = true
	if err := s.bulk.Close(); err != nil {
		return fmt.Errorf("drop snapshot %d: %w", s.number, err)
	}
	return nil
}

// reader reads one snapshot chunk by chunk.
type reader struct {
	frozen      *state.Snapshot
	number      uint64
	description description
	chunk       uint32 // index of the next chunk to read
	pending     []byte
	checksum    uint32
}

// Get reads a key of the snapshot space, as it was when the reader was opened.
func (r *reader) Get(key []byte) ([]byte, error) { return r.frozen.Get(state.SpaceRaftSnapshot, key) }

func (r *reader) Read(dst []byte) (int, error) {
	for len(r.pending) == 0 {
		if r.chunk == r.description.chunks {
			if r.checksum != r.description.checksum {
				return 0, fmt.Errorf("snapshot %d is corrupt: checksum mismatch", r.number)
			}
			return 0, io.EOF
		}
		chunk, err := r.Get(chunkKey(r.number, r.chunk))
		if err != nil {
			return 0, fmt.Errorf("read snapshot %d: %w", r.number, err)
		}
		if len(chunk) == 0 {
			return 0, fmt.Errorf("snapshot %d is corrupt: chunk %d is missing", r.number, r.chunk)
		}
		r.chunk++
		r.pending = chunk
		r.checksum = crc32.Update(r.checksum, castagnoli(), chunk)
	}
	count := copy(dst, r.pending)
	r.pending = r.pending[count:]
	return count, nil
}

func (r *reader) Close() error { return r.frozen.Close() }
