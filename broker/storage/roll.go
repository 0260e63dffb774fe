package storage

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"

	"github.com/firnlog/firn/internal/vfs"
)

// pendingRun is what goes into a segment with the write that is being put together.
type pendingRun struct {
	size           int64
	batches        int
	firstTimestamp int64
}

// shouldRoll decides as Kafka does whether a new segment begins before a batch, except that an empty segment is never
// rolled: the new one would have its name (RE-05), and an empty segment takes any batch. It needs mu.
func (l *Log) shouldRoll(pending pendingRun, next noted, now int64) bool {
	active := l.active()
	size, first := active.state.Size+pending.size, active.state.FirstTimestamp
	if size == 0 {
		return false
	}
	if active.state.Size == 0 {
		first = pending.firstTimestamp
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

// waitedForRoll is the age of a segment that segment.ms bounds: in record time, from the segment's first batch to the
// batch that comes, or in broker time where records carry no time.
func waitedForRoll(firstTimestamp, firstAppendedAt, maxTimestamp, now int64) int64 {
	if firstTimestamp >= 0 {
		return maxTimestamp - firstTimestamp
	}
	return now - firstAppendedAt
}

// rollJitter spreads the rolls of partitions that began together. It is a hash rather than a random number, so that
// the same log always rolls at the same place.
func (l *Log) rollJitter(baseOffset int64) int64 {
	limit := min(l.config.SegmentJitterMs, l.config.SegmentMs)
	if limit <= 0 {
		return 0
	}
	hash := fnv.New64a()
	hash.Write(binary.BigEndian.AppendUint64(l.keys.kind(segmentKind), uint64(baseOffset)))
	return int64(hash.Sum64() % uint64(limit))
}

// Roll seals the active segment so that it can be uploaded or expire although nothing is appended. An empty one stays.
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

// takeRolled returns the bases of segments that have begun and not been reported; it needs mu.
func (l *Log) takeRolled() (baseOffset int64) {
	baseOffset, l.rolled = l.rolled, nothingRolled
	return baseOffset
}

// reportRolled is called without mu.
func (l *Log) reportRolled(baseOffset int64) {
	if baseOffset != nothingRolled && l.env.events.SegmentRolled != nil {
		l.env.events.SegmentRolled(l.topicPartition, baseOffset)
	}
}

const nothingRolled = -1

// roll begins a segment at the log end, or after a gap that follows it. It needs mu and an active segment
// that is not empty or begins elsewhere. The new file is made first: if that fails, nothing has changed.
func (l *Log) roll(baseOffset, now int64) error {
	sealed := l.active()
	err := l.env.mayOpen()
	var next *segment
	if err == nil {
		next, err = l.createSegment(baseOffset, l.env.direct.Create) // the lock is held: nobody may wait
	}
	if err != nil {
		return storageError(fmt.Sprintf("roll %s", l.topicPartition), err)
	}
	if sealed.state.Size == 0 { // retention never passes a segment without a time
		sealed.state.FirstAppendedAt, sealed.state.LastAppendedAt = now, now
	}
	l.settleMaxTimestamp(sealed)
	sealed.seal(next.baseOffset)
	l.segments = append(l.segments, next)
	l.rolled = next.baseOffset
	l.unsaved.Store(true)
	l.folderUnsynced = true
	if l.producers.expire(now); l.config.Linked {
		l.producers.expireCopied(now)
	}
	pending := l.pendingStateOf(sealed, l.producers, next.baseOffset)
	pending.endsInGap = baseOffset > l.endOffset.Load()
	l.pendingStates = append(l.pendingStates, pending)
	l.env.metrics.rolls.Inc()
	l.at.Load().request() // under every policy: what is sealed is flushed, so that start-up need not read it
	return nil
}

// createSegment makes an empty segment whose file is open for writing. A file of that name holds nothing: everything
// in the log ends at or below the base offset.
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
