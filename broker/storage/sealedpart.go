package storage

import (
	"errors"

	"github.com/firnlog/firn/internal/kafka"
)

// If recovery finds a log's end corrupt or missing, the log stays offline. Its sealed, flushed segments need only their
// saved state, so they can still be read.

// Sealed is the readable part of an offline log. Its reads fail once the log is removed or replaced.
type Sealed struct {
	log *Log
	// Start and End are its offsets. Stable is the first offset of a transaction that is open at End, or else End.
	Start, Stable, End int64
}

// SealedPart returns the sealed segments of a log that damage has kept from opening, or nil if there are none.
func (m *Manager) SealedPart(tp kafka.TopicPartition, id kafka.TopicID) *Sealed {
	m.mu.Lock()
	defer m.mu.Unlock()
	if offline := m.offline[tp]; offline.TopicID == id {
		return offline.sealed
	}
	return nil
}

// openSealed returns the readable part of a log whose recovery has failed with cause, or nil.
func (m *Manager) openSealed(failed *Log, saved *savedLog, cause error) *Sealed {
	_, isMissing := errors.AsType[*MissingError](cause)
	if saved == nil || !isMissing && !isCorrupt(cause) || m.displacementOf(failed) != inPlace {
		return nil
	}
	l := m.newLog(failed.dir(), failed.topicPartition, failed.id, failed.config)
	r := &recovery{log: l, saved: saved.state, states: saved.segments, checks: saved.checks}
	part, err := r.openSealed()
	if err != nil {
		m.env.logger.Warn("failed to open the sealed segments of an offline log", "partition", l.topicPartition.String(),
			"err", err)
	}
	if part == nil || l.Predates(m.deletionOf(l.partition()).FirstEpoch) {
		l.retire()
		return nil
	}
	return part
}

// openSealed opens the segments from the local log start on, for as long as they are sealed and flushed. Reads find
// any damage in them.
func (r *recovery) openSealed() (*Sealed, error) {
	l, end := r.log, r.saved.LocalStart
	for state := r.states[end]; r.mayStayOnline(state) && state.NextBaseOffset > end; state = r.states[end] {
		following := []segmentFile{{baseOffset: state.NextBaseOffset}}
		if _, err := r.openSegment(segmentFile{baseOffset: end, size: state.Size}, following); err != nil {
			return nil, err
		}
		l.segments, end = r.opened, state.NextBaseOffset
	}
	start := max(r.saved.LocalStart, r.saved.LogStartOffset)
	if end <= start {
		return nil, nil
	}
	l.unflushedFrom = len(l.segments)
	l.endOffset.Store(end)
	l.logStart.Store(start)
	var err error
	if l.epochs.entries, err = r.readEpochs(); err != nil {
		return nil, err
	}
	l.epochs.cutEnd(end)
	if l.producers, err = l.producersAt(end); err != nil {
		return nil, err
	}
	l.publish(savedState{FlushedOffset: end, HighWatermark: end, LogStartOffset: start, LocalStart: r.saved.LocalStart})
	part := &Sealed{log: l, Start: start, Stable: end, End: end}
	for _, producer := range l.producers.snapshot() {
		if producer.TxnFirstOffset >= 0 {
			part.Stable = min(part.Stable, producer.TxnFirstOffset)
		}
	}
	return part, nil
}

// Log returns the segments as a log that must only be read.
func (s *Sealed) Log() *Log { return s.log }

// close releases the segments. s may be nil.
func (s *Sealed) close() {
	if s != nil {
		s.log.retire()
	}
}
