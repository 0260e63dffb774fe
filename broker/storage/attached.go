package storage

import (
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// NewAttached returns the log of a partition whose records are all in another cluster's bucket. It has no files and no
// directory, never leads, and is not among the manager's logs. Reads return ErrNotLocal.
func (m *Manager) NewAttached(tp kafka.TopicPartition, id kafka.TopicID) *Log {
	l := m.newLog(&directory{}, tp, id, Config{})
	l.producers = newProducerState(0, &l.env.expireMs)
	return l
}

// SetAttached sets the start offset, end offset and leader epochs of a log from NewAttached. Both offsets may decrease.
func (l *Log) SetAttached(remote RemoteRange, history epochs.History) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushedOffset.Store(noUnstable) // a flushed offset above every real one keeps callers from requesting a flush
	l.localStart.Store(remote.EndOffset)
	l.endOffset.Store(remote.EndOffset)
	l.highWatermark.Store(remote.EndOffset)
	l.logStart.Store(remote.StartOffset)
	l.epochs = leaderEpochs{entries: history}
}
