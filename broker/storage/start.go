package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// MoveLogStart durably advances the log start offset, for DeleteRecords, retention or a new remote start. It returns a
// *RangeError if offset is above the high watermark, and does nothing if offset is not above the current start.
// MoveLocalStart deletes the files later.
func (l *Log) MoveLogStart(offset int64) error {
	if err := l.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	if highWatermark := l.highWatermark.Load(); offset > highWatermark {
		start := l.logStart.Load()
		l.mu.Unlock()
		return &RangeError{Partition: l.topicPartition, Offset: offset, Start: start, EndOffset: highWatermark}
	}
	if offset <= l.logStart.Load() {
		l.mu.Unlock()
		return nil
	}
	l.unsyncedStarts.Add(1)
	l.logStart.Store(offset)
	l.publishStableBound(l.highWatermark.Load())
	l.unsaved.Store(true)
	if l.epochs.cutStart(offset) {
		l.epochsStale = epochsAllStale
	}
	l.mu.Unlock()
	if err := l.saveBound(); err != nil {
		return err
	}
	l.unsyncedStarts.Add(-1)
	return nil
}

// SyncLogStart makes the current log start offset durable, even if the MoveLogStart call that set it has not returned
// yet. It fails if the log is closed or offline.
func (l *Log) SyncLogStart() error {
	if l.unsyncedStarts.Load() > 0 {
		if err := l.saveBound(); err != nil {
			return err
		}
	}
	if l.retired.Load() { // saveCheckpoint silently skips a closed or offline log
		return fmt.Errorf("save the log start offset of %s: the log is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	return l.Err()
}

// RestoreLogStart moves the log start offset back to the start of the remote segments, if it is above that start and no
// gap separates them from the local segments. The metastore owns the start offset of a tiered log, but a follower may
// have adopted a higher one before it learned of the remote segments.
func (l *Log) RestoreLogStart() error {
	start := l.logStart.Load() // read first: a new start offset reaches the metadata before the log
	remote, tiered := l.remote()
	if !tiered || remote.StartOffset >= min(start, remote.EndOffset) || remote.EndOffset < l.localStart.Load() {
		return nil
	}
	l.mu.Lock()
	moved := l.logStart.CompareAndSwap(start, remote.StartOffset)
	l.publishStableBound(l.highWatermark.Load())
	if moved && l.env.recalls {
		l.lacksEpochs.Store(true)
		retry.Wake(l.env.recall)
	}
	l.mu.Unlock()
	if !moved {
		return nil
	}
	l.unsaved.Store(true)
	l.env.logger.Info("moved the log start offset back to the first remote segment",
		"partition", l.topicPartition.String(), "from", start, "to", remote.StartOffset)
	return l.saveBound()
}

// saveBound saves the log's offsets in the state database and syncs it. Call it before removing segment files, so that
// recovery no longer expects them.
func (l *Log) saveBound() error {
	if err := l.saveCheckpoint(); err != nil {
		return err
	}
	if err := l.env.syncStore(); err != nil {
		return fmt.Errorf("save the log start offset of %s: %w", l.topicPartition, err)
	}
	return nil
}

// MoveLocalStart deletes the local segments that end at or below an offset, except the active one, and returns their
// number. The caller must ensure that their records are uploaded or no longer needed. reason is logged. The new local
// log start offset is published before the files are deleted.
func (l *Log) MoveLocalStart(offset int64, reason string) (removed int, err error) {
	dropped, err := l.moveLocalStart(func() int64 { return offset }, reason)
	return len(dropped), err
}

// ApplyRetention is like MoveLocalStart, but only deletes segments below the log start offset or below remoteEnd. A
// truncation may have lowered the log start offset since the caller chose the offset.
func (l *Log) ApplyRetention(offset, remoteEnd int64) error {
	_, err := l.moveLocalStart(func() int64 { return min(offset, max(remoteEnd, l.logStart.Load())) }, "retention")
	return err
}

// Evict is like MoveLocalStart, but returns the total size of the deleted segments. It deletes nothing unless allowed
// returns true. The last call of allowed is made under mu, atomically with the change of the local log start offset.
func (l *Log) Evict(offset int64, allowed func() bool) (bytes int64, err error) {
	dropped, err := l.moveLocalStart(func() int64 {
		if !allowed() {
			return 0
		}
		return offset
	}, "eviction")
	for _, s := range dropped {
		bytes += s.state.Size
	}
	return bytes, err
}

// SettledLocalStart is like LocalLogStartOffset, but first waits for any Evict call that has already passed its final
// allowed check. If the caller has seen that evictions are forbidden, no eviction can therefore raise the offset
// afterwards.
func (l *Log) SettledLocalStart() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.LocalLogStartOffset()
}

// moveLocalStart calls deleteBelow, and reports the event without holding a lock.
func (l *Log) moveLocalStart(offset func() int64, reason string) ([]*segment, error) {
	dropped, err := l.deleteBelow(offset, reason)
	if moved := l.env.events.LocalStartMoved; moved != nil && len(dropped) > 0 {
		moved(l.topicPartition)
	}
	return dropped, err
}

// deleteBelow deletes the sealed segments below offset(), and returns them. The limit may change meanwhile, so it
// calls offset again once truncations are excluded, and a last time under mu.
func (l *Log) deleteBelow(offset func() int64, reason string) ([]*segment, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	going := slices.Clone(l.segments[:l.countBelow(offset())])
	l.mu.Unlock()
	l.evict(going...)
	defer l.holdSegments()() // held until the files are gone: a truncation may reuse a segment's name
	dropped, err := l.settleAndTake(offset)
	if err != nil || len(dropped) == 0 {
		return nil, err
	}
	if err := l.saveBound(); err != nil {
		return nil, err
	}
	for _, s := range dropped {
		if err := l.forget(s.baseOffset); err != nil {
			return nil, err
		}
	}
	l.env.logger.Info("deleted local segments", "partition", l.topicPartition.String(), "segments", len(dropped),
		"local_start", l.LocalLogStartOffset(), "reason", reason)
	return dropped, nil
}

// settleAndTake removes the segments below current() from the log, and returns them. It flushes first if any of them
// has unsaved state, because the remaining log needs the producer checkpoint at that segment's end.
func (l *Log) settleAndTake(current func() int64) ([]*segment, error) {
	offset := current()
	if bound, settled := l.settledBelow(offset); settled { // no need to wait for a flush of other segments
		return l.takeBelow(bound, current), nil
	}
	l.flushing <- struct{}{}
	defer func() { <-l.flushing }()
	l.mu.Lock()
	below := l.countBelow(offset)
	unsettled := slices.ContainsFunc(l.segments[:below], l.unsettled)
	l.mu.Unlock()
	if unsettled {
		// Older segments must be deleted even if a full disk postpones the flush.
		if err := l.flush(); err != nil && !errors.Is(err, errPostponed) {
			return nil, err
		}
	}
	return l.takeBelow(offset, current), nil
}

// settledBelow reports whether the sealed segments that end at or below offset are all flushed and have their state
// saved. bound is the base offset of the first segment after them.
func (l *Log) settledBelow(offset int64) (bound int64, settled bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return 0, false
	}
	below := l.countBelow(offset)
	return l.segments[below].baseOffset, below <= l.unflushedFrom && !slices.ContainsFunc(l.segments[:below], l.unsettled)
}

// countBelow counts the sealed segments that end at or below an offset. It needs mu.
func (l *Log) countBelow(offset int64) int {
	n := 0
	for n < len(l.segments)-1 && l.segments[n+1].baseOffset <= offset {
		n++
	}
	return n
}

// unsettled reports whether a sealed segment's state is still to be saved. It needs mu.
func (l *Log) unsettled(s *segment) bool {
	return slices.ContainsFunc(l.pendingStates, func(p pendingState) bool { return p.segment == s })
}

// takeBelow removes the segments below both offset and current() from the log, and returns them. It stops at the first
// segment whose state is not saved yet. Reads in progress are not affected.
func (l *Log) takeBelow(offset int64, current func() int64) []*segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	dropped := slices.Clone(l.segments[:l.countBelow(min(offset, current()))])
	if n := slices.IndexFunc(dropped, l.unsettled); n >= 0 {
		dropped = dropped[:n]
	}
	if len(dropped) == 0 {
		return nil
	}
	for _, s := range dropped {
		l.size.Add(-s.state.Size)
		l.dropSegment(s)
	}
	l.segments = slices.Clone(l.segments[len(dropped):])
	l.unflushedFrom = max(l.unflushedFrom-len(dropped), 0)
	l.localStart.Store(l.segments[0].baseOffset)
	l.unsaved.Store(true)
	return dropped
}
