package storage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// A log moves to another log directory of its broker while it stays online (KIP-113). It is copied until the copy has
// nearly caught up (future.go), the new directory is recorded in the metadata, and the log switches to the copy
// (switch.go). While the metadata may name the wrong directory, a moveNote in the state database records the actual one
// (movenote.go).

// Naming is a function that records the log directory of this broker's replica in the metadata. After it succeeds, the
// broker has applied the change, and no earlier call can take effect. REPLICA_NOT_AVAILABLE means that the broker has
// no such replica. After other errors, the outcome is unknown.
type Naming func(ctx context.Context, id kafka.TopicIDPartition, directory kafka.UUID) error

// move is a pending or running change of a log's log directory.
type move struct {
	id             kafka.TopicIDPartition
	topicPartition kafka.TopicPartition
	// The copy's size in bytes and its end offset.
	size, endOffset atomic.Int64

	// The fields below are guarded by Manager.mu.

	to        *directory // the destination; nil if no move is requested any longer
	note      *moveNote  // nil while the metadata is known to name the log's actual directory
	attended  bool       // a goroutine of RunMoves is working on the move
	interrupt func()     // cancels the running copy; nil if there is none
}

const (
	// maxPreferred bounds the size of Manager.preferred. Dropping an entry is harmless: the reassignment tool repeats its
	// request once the replica exists, and the log is moved then.
	maxPreferred = 1 << 15
	// moveRetryDelay is the retry delay after a temporary failure, such as a missing controller or a lack of descriptors.
	moveRetryDelay = time.Second
)

// SetMoveRate sets the combined limit of all moves, in bytes per second.
func (m *Manager) SetMoveRate(perSecond int64) { m.moveRate.SetRate(float64(max(perSecond, 1))) }

// Move durably requests that RunMoves move a partition's log to a log directory. Passing the log's current directory
// cancels a move. If the log does not exist yet, Move returns UNKNOWN_TOPIC_OR_PARTITION, and remembers the directory
// as the preferred place to create it.
func (m *Manager) Move(tp kafka.TopicPartition, directory kafka.UUID) error {
	m.requestingMove <- struct{}{}
	defer func() { <-m.requestingMove }()
	l, to, err := m.planMove(tp, directory)
	if l == nil {
		return err
	}
	if to != l.dir() {
		if err := to.roomForCopy(l); err != nil {
			m.env.logger.Warn("cannot move log to another directory", "partition", tp.String(), "err", err)
			return err
		}
	}
	if err = m.env.store.Set(l.keys.kind(targetKind), appendHome(to.id)); err == nil {
		err = m.env.syncStore()
	}
	if err != nil {
		return storageError(fmt.Sprintf("record the move of %s", tp), err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.moveOf(l.partition(), tp).redirect(to)
	return nil
}

// planMove returns the log and the destination of a move. The log is nil if there is nothing to do.
func (m *Manager) planMove(tp kafka.TopicPartition, directory kafka.UUID) (*Log, *directory, error) {
	m.lockIdle(tp)
	defer m.mu.Unlock()
	to, err := m.chooseDirectory(directory)
	if err != nil {
		return nil, nil, err
	}
	if offline, found := m.offline[tp]; found {
		return nil, nil, offline.Err
	}
	l := m.logs[tp]
	if l == nil {
		if _, known := m.preferred[tp]; !known && len(m.preferred) == maxPreferred {
			clear(m.preferred)
		}
		m.preferred[tp] = to
		return nil, nil, fmt.Errorf("this broker has no log for %s: %w", tp, kafka.UnknownTopicOrPartition)
	}
	bound := l.dir()
	if mv := m.moves[l.partition()]; mv != nil && mv.to != nil {
		bound = mv.to
	}
	if err := l.Err(); err != nil || to == bound {
		return nil, nil, err
	}
	return l, to, nil
}

// room returns ErrNoSpace if writing size more bytes would leave less than firn.log.dirs.reserve.bytes free.
func (d *directory) room(size int64) error {
	space, err := d.env.fs.Space(d.path)
	if err != nil {
		return storageError(fmt.Sprintf("get the free space of %s", d.path), err)
	}
	if space.FreeBytes-size < d.env.reserve {
		return fmt.Errorf("%s has %d bytes free, of which %d are reserved, and %d are needed: %w",
			d.path, space.FreeBytes, d.env.reserve, size, ErrNoSpace)
	}
	return nil
}

func (l *Log) partition() kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: l.id, Partition: l.topicPartition.Partition}
}

// moveOf returns a partition's move, creating it and waking RunMoves if there is none. The caller must hold mu.
func (m *Manager) moveOf(id kafka.TopicIDPartition, tp kafka.TopicPartition) *move {
	mv := m.moves[id]
	if mv == nil {
		mv = &move{id: id, topicPartition: tp}
		m.moves[id] = mv
		retry.Wake(m.toMove)
	}
	return mv
}

// redirect changes the destination and cancels the running copy. The caller must hold Manager.mu.
func (mv *move) redirect(to *directory) {
	mv.to = to
	if mv.interrupt != nil {
		mv.interrupt()
	}
}

// resumeRequestedMove resumes the move of a log that has just been opened. The caller must hold mu.
func (m *Manager) resumeRequestedMove(l *Log, saved *savedLog) {
	if saved == nil || saved.moveTarget.IsZero() {
		return
	}
	to := m.directoryOf(saved.moveTarget)
	if to == nil {
		m.env.logger.Warn("not moving log: its destination directory is not in log.dirs",
			"partition", l.topicPartition.String())
	}
	m.moveOf(l.partition(), l.topicPartition).to = to
}

// directoryOf returns the log directory with an id, even if it is offline, or nil if none is known to have that id.
func (m *Manager) directoryOf(id kafka.UUID) *directory {
	for _, dir := range m.dirs {
		if dir.id == id {
			return dir
		}
	}
	return nil
}

// Future is a future replica: the copy of a log that is being moved to another log directory.
type Future struct {
	TopicPartition kafka.TopicPartition
	Directory      kafka.UUID
	Size           int64
	Lag            int64 // how many offsets the copy is behind; within a segment, estimated from the bytes copied
}

// Futures lists the running and queued moves, in no particular order.
func (m *Manager) Futures() (futures []Future) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, mv := range m.moves {
		if l := m.logOf(mv); l != nil && mv.to != nil && mv.to != l.dir() {
			futures = append(futures, Future{
				TopicPartition: mv.topicPartition, Directory: mv.to.id, Size: mv.size.Load(),
				Lag: max(0, l.EndOffset()-max(mv.endOffset.Load(), l.LocalLogStartOffset())),
			})
		}
	}
	return futures
}

// logOf returns the log that mv moves, or nil if that log is not open. The caller must hold mu.
func (m *Manager) logOf(mv *move) *Log {
	if l := m.logs[mv.topicPartition]; l != nil && l.id == mv.id.ID {
		return l
	}
	return nil
}

// RunMoves performs moves until ctx ends, one at a time for each destination directory. Call it after Load.
func (m *Manager) RunMoves(ctx context.Context, name Naming) error {
	var working sync.WaitGroup
	defer working.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.toMove:
		}
		m.mu.Lock()
		for _, mv := range m.moves {
			if !mv.attended {
				mv.attended = true
				working.Go(func() { m.attend(ctx, mv, name) })
			}
		}
		m.mu.Unlock()
	}
}

// attend carries out a move, including any changes of destination, until it is finished or ctx is done.
func (m *Manager) attend(ctx context.Context, mv *move, name Naming) {
	for m.settle(ctx, mv, name) == nil {
		turn, interrupt := context.WithCancel(ctx)
		l, to, over := m.nextTurn(mv, interrupt)
		var err error
		if l != nil && to != nil && to != l.dir() {
			err = m.carry(turn, mv, &future{log: l, dir: to, progress: mv}, name)
		}
		m.endTurn(turn, mv, err)
		interrupt()
		if over {
			return
		}
	}
}

// nextTurn prepares the next attempt at a move: it registers interrupt, and returns the log and its current
// destination. If nothing is left to do, it removes the move and sets over.
func (m *Manager) nextTurn(mv *move, interrupt func()) (l *Log, to *directory, over bool) {
	m.requestingMove <- struct{}{}
	defer func() { <-m.requestingMove }()
	m.mu.Lock()
	l, to, mv.interrupt = m.logOf(mv), mv.to, interrupt
	if over = to == nil && mv.note == nil; over {
		delete(m.moves, mv.id)
	}
	m.mu.Unlock()
	if over {
		m.forgetKey(mv, targetKind)
	}
	return l, to, over
}

// endTurn clears the move's destination after an attempt, unless the move was redirected or the broker is stopping.
func (m *Manager) endTurn(turn context.Context, mv *move, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	mv.interrupt = nil
	mv.size.Store(0)
	mv.endOffset.Store(0)
	if turn.Err() != nil {
		return
	}
	if err != nil {
		m.env.logger.Error("failed to move log to another log directory; it stays in its current one",
			"partition", mv.topicPartition.String(), "directory", mv.to.path, "err", err)
	}
	mv.to = nil
}

func (m *Manager) forgetKey(mv *move, kind byte) {
	if err := m.env.store.Delete(keysOf(mv.id.ID, mv.id.Partition).kind(kind)); err != nil {
		m.env.logger.Warn("failed to record the end of a log move; it is checked again at the next start",
			"partition", mv.topicPartition.String(), "err", err)
	}
	m.env.unsynced.Store(true)
}

// carry moves a log to the log directory of f, and retries temporary failures.
func (m *Manager) carry(ctx context.Context, mv *move, f *future, name Naming) error {
	select {
	case f.dir.arriving <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-f.dir.arriving }()
	from, begun := f.log.dir(), time.Now()
	defer m.discard(f)
	for err := m.attempt(ctx, mv, f, name); err != nil; err = m.attempt(ctx, mv, f, name) {
		if !errors.Is(err, errNotNow) && !vfs.Shortage(err) {
			return err
		}
		if err := retry.Sleep(ctx, moveRetryDelay); err != nil {
			return err
		}
	}
	m.env.logger.Info("moved log to another directory", "partition", mv.topicPartition.String(),
		"from", from.path, "to", f.dir.path, "bytes", f.log.Size(), "took", time.Since(begun))
	// Charge the bytes that were copied without throttling, which delays the next move. Spend fails only if ctx has ended.
	_, _ = m.moveRate.Spend(ctx, f.unpaid)
	return nil
}

// errNotNow marks a temporary failure of a move, which is retried after moveRetryDelay.
var errNotNow = errors.New("the move must wait")

// attempt tries to complete a move: it copies the log, records the new directory in the metadata, and switches the log
// to the copy. A repeated call resumes where the previous call stopped.
func (m *Manager) attempt(ctx context.Context, mv *move, f *future, name Naming) error {
	pay := func(bytes int64) error {
		_, err := m.moveRate.Spend(ctx, bytes)
		return errors.Join(err, ctx.Err())
	}
	if err := f.catchUp(pay); err != nil {
		return err
	}
	if !f.named {
		if err := f.sync(); err != nil {
			return err
		}
		if err := m.announce(mv, f); err != nil {
			return err
		}
		if err := name(ctx, mv.id, f.dir.id); errors.Is(err, kafka.ReplicaNotAvailable) {
			return err
		} else if err != nil {
			return fmt.Errorf("%w: %w", errNotNow, err)
		}
		f.named = true
		if err := f.catchUp(pay); err != nil {
			return err
		}
	}
	return m.switchOver(mv, f)
}
