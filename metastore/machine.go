package metastore

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// machine is the state machine that raft drives, from one goroutine at a time. It writes changes to the database
// together with the applied index, usually without a sync, and emits them to the store's watchers.
type machine struct {
	db   *state.DB
	emit func(update)
	fail func(error) // called on a fatal error, which must stop the node
	// committed is called with the index and term of the last entry of each batch, before the batch is applied. It may be
	// nil.
	committed func(index, term uint64)
	metrics   *metrics
	logger    *slog.Logger

	image *image.Image // the metadata after the last applied command
	err   error        // the error that stopped the state machine
	// behind is set if the database is older than the newest snapshot, which must be restored before anything is applied.
	behind bool
	// restores counts the attempts to install a snapshot. It is atomic because the goroutine that writes a snapshot reads
	// it.
	restores atomic.Uint64
}

var _ raft.BatchingFSM = (*machine)(nil)

// applied is the result of a command.
type applied struct {
	result any
	err    error

	index uint64 // the command's log index, once known
	// proposing is set if err means that this node gave up on the proposal, for example because its context ended or the
	// store stopped. Store.commit adds the command's type to such an error.
	proposing bool
}

// Apply applies one command.
func (m *machine) Apply(entry *raft.Log) any { return m.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies consecutive log entries in one database write. It skips entries that were applied before a
// restart.
func (m *machine) ApplyBatch(entries []*raft.Log) []any {
	responses := make([]any, len(entries))
	if m.committed != nil {
		last := entries[len(entries)-1]
		m.committed(last.Index, last.Term)
	}
	if m.err != nil {
		return m.rejectAll(responses)
	}
	batch := m.db.NewReadWriteBatch()
	defer batch.Close()
	updates := make([]update, 0, len(entries))
	next := m.image
	for i, entry := range entries {
		if entry.Type != raft.LogCommand || entry.Index <= next.Index {
			continue
		}
		step, outcome, err := applyEntry(batch, next, entry)
		if err != nil {
			m.stop(fmt.Errorf("apply entry %d of the metadata log: %w", entry.Index, err))
			return m.rejectAll(responses)
		}
		next = step.image
		responses[i] = outcome
		updates = append(updates, update{image: next, delta: step.delta})
		m.metrics.applied(entry)
		m.logApplied(entry, outcome.err)
	}
	if len(updates) == 0 {
		return responses
	}
	batch.Set(state.SpaceApplied, nil, encodeNumber(int64(next.Index)))
	durability := state.Unsynced
	if slices.ContainsFunc(updates, func(u update) bool { return u.delta.VotersChanged }) {
		// After a crash, an election needs the voters' addresses, and the log is not replayed until a leader is elected.
		durability = state.Synced
	}
	if err := batch.Commit(durability); err != nil {
		m.stop(err)
		return m.rejectAll(responses)
	}
	m.image = next
	m.metrics.appliedIndex.Set(float64(next.Index))
	for _, u := range updates {
		m.emit(u)
	}
	return responses
}

func applyEntry(batch *state.Batch, before *image.Image, entry *raft.Log) (*transition, *applied, error) {
	cmd, err := command.Decode(entry.Data)
	if err != nil {
		return nil, nil, err
	}
	step := &transition{batch: batch, image: before, index: entry.Index, delta: image.Delta{Index: entry.Index}}
	outcome := &applied{}
	outcome.result, outcome.err = step.apply(cmd)
	if step.fault != nil {
		return nil, nil, step.fault
	}
	step.image = step.image.With(func(next *image.Image) { next.Index = entry.Index })
	return step, outcome, nil
}

// stop halts the state machine. Skipping an entry that other nodes apply would make this node diverge.
func (m *machine) stop(err error) {
	m.err = err
	m.fail(err)
}

// rejectAll fails the commands that a stopped state machine receives. They are in the log, and will be applied later.
func (m *machine) rejectAll(responses []any) []any {
	for i := range responses {
		responses[i] = &applied{err: fmt.Errorf("%w: %w", ErrUnknownOutcome, m.err)}
	}
	return responses
}

// Snapshot freezes the present state for raft, which then writes it out while later commands are applied.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.err != nil {
		return nil, m.err
	}
	restores := m.restores.Load()
	return &frozen{
		db: m.db, snapshot: m.db.Snapshot(), superseded: func() bool { return m.restores.Load() != restores },
	}, nil
}

// frozen is a point-in-time view of the state database. It implements raft.FSMSnapshot.
type frozen struct {
	db       *state.DB
	snapshot *state.Snapshot
	// superseded reports whether the installation of a snapshot from the leader has started since this view was taken. It
	// is nil during a quorum recovery.
	superseded func() bool
}

// errSuperseded aborts a local snapshot that was overtaken by one from the leader. Raft would otherwise treat the older
// snapshot as its newest, and move the end of its log back.
var errSuperseded = errors.New("the snapshot is not needed: a newer one was installed from the leader")

// Persist writes the state to sink. Raft truncates its log afterwards, so the state must first be durable in the
// database: commands are applied without a sync, and only the log can replay them after a power loss.
func (f *frozen) Persist(sink raft.SnapshotSink) error {
	if err := f.db.Flush(); err != nil {
		return fmt.Errorf("sync the metadata before truncating its log: %w", err)
	}
	if err := writeSnapshot(sink, f.snapshot); err != nil {
		return err
	}
	if f.superseded != nil && f.superseded() {
		return errSuperseded
	}
	return sink.Close()
}

// Release closes the database snapshot.
func (f *frozen) Release() {
	// Release has no way to report an error.
	_ = f.snapshot.Close()
}

// Restore replaces the replicated key spaces with a snapshot's contents and reloads the image. The old state is served
// in the meantime. If reading the snapshot fails, the node keeps the old state and the leader retries, unless the node
// needs the snapshot to start (m.behind), in which case it stops.
func (m *machine) Restore(source io.ReadCloser) error {
	if m.err != nil {
		return m.err
	}
	m.restores.Add(1)
	if err := readSnapshot(source, m.db); err != nil {
		err = fmt.Errorf("restore the metadata from a snapshot: %w", err)
		if m.behind {
			m.stop(err)
		}
		return err
	}
	img, err := loadImage(m.db)
	if err != nil { // the database has the new state, but it cannot be loaded
		m.stop(fmt.Errorf("restore the metadata from a snapshot: %w", err))
		return m.err
	}
	m.image, m.behind = img, false
	m.metrics.appliedIndex.Set(float64(img.Index))
	m.emit(update{image: img, delta: image.Delta{Index: img.Index, Reset: true}})
	return nil
}
