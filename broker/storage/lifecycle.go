package storage

import (
	"cmp"
	"fmt"
	"time"
)

// stateToSave returns the log's offsets for the state database. The caller must hold mu.
func (l *Log) stateToSave() savedState {
	flushed := l.flushedOffset.Load()
	return savedState{
		FlushedOffset:  flushed,
		FlushedEpoch:   l.epochs.entries.At(flushed - 1),
		HighWatermark:  l.highWatermark.Load(),
		LogStartOffset: l.logStart.Load(),
		LocalStart:     l.localStart.Load(),
	}
}

// saveCheckpoint saves the log's offsets in the state database if they have changed. It includes the active segment's
// state, to preserve its append times.
func (l *Log) saveCheckpoint() error {
	l.saving <- struct{}{}
	defer func() { <-l.saving }()
	if !l.unsaved.Swap(false) {
		return nil // fast path: most logs are idle
	}
	err := l.writeCheckpoint()
	if err != nil {
		l.unsaved.Store(true)
	}
	return err
}

// awaitCheckpoint waits for a saveCheckpoint that may have read the log's state before the caller changed it.
func (l *Log) awaitCheckpoint() {
	l.saving <- struct{}{}
	<-l.saving
}

// writeCheckpoint writes the log's changed state to the state database. The caller must hold Log.saving.
func (l *Log) writeCheckpoint() error {
	l.mu.Lock()
	if l.closed || l.Err() != nil {
		l.mu.Unlock()
		return nil
	}
	now, active := l.stateToSave(), l.active()
	state := active.saved()
	saveCheckpoint, saveState := now != l.saved, state != l.savedActive && state.Size > 0
	l.mu.Unlock()

	if err := l.saveCheckStates(); err != nil {
		return err
	}
	if saveState {
		if err := l.env.store.Set(l.keys.at(segmentKind, active.baseOffset), state.append(nil)); err != nil {
			return fmt.Errorf("save a segment of %s: %w", l.topicPartition, err)
		}
	}
	if saveCheckpoint {
		if err := l.env.store.Set(l.keys.kind(checkpointKind), now.append(nil)); err != nil {
			return fmt.Errorf("save the checkpoint of %s: %w", l.topicPartition, err)
		}
	}
	l.saved, l.savedActive = now, state
	if saveState || saveCheckpoint {
		l.env.unsynced.Store(true)
	}
	return nil
}

func (l *Log) expireProducers(now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers.expire(now)
}

// close flushes the log, saves its state, and closes its files. All appends must have ended.
func (l *Log) close() error {
	defer l.holdSegments()()
	l.flushing <- struct{}{}
	defer func() { <-l.flushing }()
	defer l.awaitCheckpoint()
	// Even an offline log is synced, because it may be opened again as a parked one.
	if err := cmp.Or(l.syncJournaled(), l.Err()); err != nil {
		l.retire()
		return err
	}
	l.mu.Lock()
	l.closing = true
	l.forgetGap()
	l.settleMaxTimestamp(l.active())
	if active := l.active(); len(active.indexes.offsets) > 0 {
		// As in Kafka, end the time index with the segment's largest timestamp, which the next startup checks. An empty index
		// need not be written.
		active.noteTime()
	}
	if active := l.active(); active.state.Size > 0 {
		active.noteIndexes(active)
	}
	l.mu.Unlock()
	err := l.flush()
	if err == nil {
		err = l.saveCheckpoint()
	}
	if err == nil {
		err = l.saveEpochs()
	}
	if err == nil {
		err = l.saveNewestProducers()
	}
	l.retire()
	return err
}

// saveEpochs saves the leader epochs in the state database if the epoch file is stale, so that the next startup need
// not scan the active segment. Updating the file instead would cost two syncs per log. If the file is current, it
// deletes the epochs that an earlier shutdown saved.
func (l *Log) saveEpochs() error {
	l.mu.Lock()
	lags, entries, saved := l.epochsStale < epochsCurrent, l.epochs.written(), l.epochsSaved
	l.mu.Unlock()
	switch key := l.keys.kind(epochsKind); {
	case lags:
		return l.env.store.Set(key, appendEpochFile([]byte{storeVersion}, entries))
	case saved:
		return l.env.store.Delete(key)
	}
	return nil
}

// saveNewestProducers saves a producer checkpoint at the log end offset, so that the next startup replays nothing. It
// deletes older checkpoints that are not at a segment's base offset.
func (l *Log) saveNewestProducers() error {
	l.mu.Lock()
	if l.endOffset.Load() == l.segments[0].baseOffset {
		l.mu.Unlock()
		return nil // an empty log has nothing to replay
	}
	newest := l.pendingStateOf(l.active(), l.producers, l.endOffset.Load()).producers
	bases := map[int64]bool{newest.Offset: true}
	for _, s := range l.segments {
		bases[s.baseOffset] = true
	}
	l.mu.Unlock()

	var stale [][]byte
	err := l.env.store.Scan(l.keys.kind(producerKind), func(key, _ []byte) error {
		if !bases[offsetOfKey(key)] {
			stale = append(stale, append([]byte(nil), key...))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, key := range stale {
		if err := l.env.store.Delete(key); err != nil {
			return err
		}
	}
	return l.env.store.Set(l.keys.at(producerKind, newest.Offset), newest.append(nil))
}

// Closed reports whether the log is permanently closed. Its offsets may then describe deleted files.
func (l *Log) Closed() bool { return l.retired.Load() }

// retire closes the log permanently. Its files are closed when their readers finish. It returns file.delete.delay.ms.
func (l *Log) retire() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.closed = true
		l.retired.Store(true)
		for _, s := range l.segments {
			l.dropSegment(s)
		}
	}
	return l.config.FileDeleteDelay
}
