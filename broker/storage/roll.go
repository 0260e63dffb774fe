package storage

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"

	"github.com/firnlog/firn/internal/vfs"
)

// backdatedMs is how much older than its first append a segment's timestamps must be to count as history.
const backdatedMs = 10 * 60 * 1000

// pendingRun describes the batches collected so far for one write to the active segment.
type pendingRun struct {
	size           int64
	batches        int
	firstTimestamp int64
}

// shouldRoll reports whether Kafka's rules require a new segment before the next batch, counting the pending batches as
// written. It returns false for an empty segment, because the new segment would have the same name. The caller must
// hold mu.
func (l *Log) shouldRoll(pending pendingRun, next noted, now int64) bool {
	active := l.active()
	size, first := active.state.Size+pending.size, active.state.FirstTimestamp
	if size == 0 {
		return false
	}
	firstAppendedAt := active.state.FirstAppendedAt
	if active.state.Size == 0 {
		first, firstAppendedAt = pending.firstTimestamp, now
	}
	if next.maxTimestamp < 0 && !next.control && first >= 0 &&
		max(first, active.state.MaxTimestamp) <= max(firstAppendedAt-backdatedMs, oldestMarkerTimestamp) {
		return true // a batch without timestamps would expire together with imported history
	}
	if l.config.Linked {
		first = -1
	}
	return size > l.config.SegmentBytes-next.size ||
		waitedForRoll(first, active.state.FirstAppendedAt, next.maxTimestamp, now) >
			l.config.SegmentMs-l.rollJitter(active.baseOffset) ||
		active.isFull(l.config.SegmentIndexBytes, pending.batches) ||
		!active.fits(next.lastOffset)
}

// waitedForRoll returns the segment age that segment.ms limits: the difference between the timestamps of the first
// batch and the next batch, or the elapsed broker time if there is no first timestamp.
func waitedForRoll(firstTimestamp, firstAppendedAt, maxTimestamp, now int64) int64 {
	if firstTimestamp >= 0 {
		return maxTimestamp - firstTimestamp
	}
	return now - firstAppendedAt
}

// rollJitter returns the milliseconds to subtract from segment.ms, so that partitions created together do not roll
// together. It is a hash rather than a random number, so that the same log always rolls at the same place.
func (l *Log) rollJitter(baseOffset int64) int64 {
	limit := min(l.config.SegmentJitterMs, l.config.SegmentMs)
	if limit <= 0 {
		return 0
	}
	hash := fnv.New64a()
	hash.Write(binary.BigEndian.AppendUint64(l.keys.kind(segmentKind), uint64(baseOffset)))
	return int64(hash.Sum64() % uint64(limit))
}

// Roll seals the active segment, so that it can be uploaded or expire even if nothing more is appended. It does nothing
// if the segment is empty.
func (l *Log) Roll() error {
	l.mu.Lock()
	err := l.Err()
	if err == nil && !l.closed && l.active().state.Size > 0 {
		err = l.roll(l.endOffset.Load(), l.NowMs())
	}
	rolled := l.takeRolled()
	l.mu.Unlock()
	l.reportRolled(rolled)
	return err
}

// takeRolled returns and clears Log.rolled: the base offset of a new segment that must be passed to reportRolled, or
// nothingRolled. The caller must hold mu.
func (l *Log) takeRolled() (baseOffset int64) {
	baseOffset, l.rolled = l.rolled, nothingRolled
	return baseOffset
}

// reportRolled calls Events.SegmentRolled with a result of takeRolled. The caller must not hold mu.
func (l *Log) reportRolled(baseOffset int64) {
	if baseOffset != nothingRolled && l.env.events.SegmentRolled != nil {
		l.env.events.SegmentRolled(l.topicPartition, baseOffset)
	}
}

const nothingRolled = -1

// roll seals the active segment and starts a new one at baseOffset, which is at or above the log end offset. The active
// segment must have a lower base offset. If the new file cannot be created, nothing changes. It needs mu.
func (l *Log) roll(baseOffset, now int64) error {
	sealed := l.active()
	err := l.env.mayOpen()
	var next *segment
	if err == nil {
		next, err = l.createSegment(baseOffset, l.env.direct.Create) // mu is held, so do not wait for a descriptor
	}
	if err != nil {
		return storageError(fmt.Sprintf("roll %s", l.topicPartition), err)
	}
	if sealed.state.Size == 0 { // without an append time, the segment would block retention forever
		sealed.state.FirstAppendedAt, sealed.state.LastAppendedAt = now, now
	}
	l.settleMaxTimestamp(sealed)
	sealed.seal(next.baseOffset)
	l.segments = append(l.segments, next)
	l.rolled = next.baseOffset
	l.unsaved.Store(true)
	l.partitionDirUnsynced = true
	l.producers.expire(now)
	if l.config.Linked {
		l.producers.expireCopied(now)
	}
	pending := l.pendingStateOf(sealed, l.producers, next.baseOffset)
	pending.endsInGap = baseOffset > l.endOffset.Load()
	l.pendingStates = append(l.pendingStates, pending)
	l.env.metrics.rolls.Inc()
	l.at.Load().request() // sealed segments are flushed under every policy, so that startup need not scan them
	return nil
}

// createSegment creates an empty segment that is open for writing. It can safely overwrite an existing file, because
// the log has no records at or above baseOffset.
func (l *Log) createSegment(baseOffset int64, create func(name string) (vfs.File, error)) (*segment, error) {
	created := l.newSegment(baseOffset)
	file, err := create(created.path(logSuffix))
	if err != nil {
		return nil, err
	}
	created.writable.Store(true)
	created.indexes = &memoryIndexes{}
	if created.file, err = l.env.files.install(&created.data, file); err != nil {
		return nil, err
	}
	return created, nil
}
