package storage

import "math"

// gap is the range of offsets that a leader skips to reach AppendOptions.Ceiling.
type gap struct {
	start, end int64 // both 0 until a batch is appended after the gap
	// announced is set if the epoch file includes the leader's epoch although that epoch has no batch yet.
	announced bool
}

// announceGap writes the start of the leader's epoch to the epoch file before the leader skips offsets, unless the
// epoch already has records. Recovery would otherwise start the epoch at the batch after the gap, and a client that had
// read the previous epoch's lost records would not detect the divergence.
func (l *Log) announceGap(opts AppendOptions) error {
	l.mu.Lock()
	err := l.writable(opts)
	announces := err == nil && l.epochs.assigned
	if announces {
		l.gap.announced, l.epochsStale = true, epochsAllStale
	}
	l.mu.Unlock()
	if !announces {
		return err
	}
	return l.Flush()
}

// forgetGap clears the gap when leadership ends, because the next leader may have records of older epochs at those
// offsets. It needs mu.
func (l *Log) forgetGap() {
	if l.gap.announced {
		l.epochsStale = epochsAllStale
	}
	l.gap = gap{}
}

// GapStart returns the first offset that the log has skipped to reach ceiling. The leader epoch of the batch at ceiling
// starts there, unless it has transaction markers before the gap. Those count as skipped if they cannot be read.
func (l *Log) GapStart(ceiling int64) (start int64) {
	for _, entry := range l.Epochs() {
		if entry.StartOffset <= ceiling {
			start = entry.StartOffset
		}
	}
	for {
		from := max(start, l.LocalLogStartOffset())
		read, err := l.Read(ReadRequest{Offset: from, UpTo: ceiling, MaxBytes: math.MaxInt32})
		read.Region.Release()
		if err != nil || read.Size == 0 {
			return start
		}
		start = read.NextOffset
	}
}

// rollBefore starts a new segment if the next batch should not go into the active one. The new segment starts at the
// log end offset, or at the batch if its relative offset would otherwise overflow int32. In that case the previous
// segment, even if empty, covers the gap.
func (l *Log) rollBefore(next noted, now int64) error {
	if !l.shouldRoll(pendingRun{}, next, now) && l.active().fits(next.lastOffset) {
		return nil
	}
	if end := l.endOffset.Load(); next.lastOffset-end <= math.MaxInt32 {
		return l.roll(end, now)
	}
	return l.roll(next.baseOffset, now)
}

// saveGaps durably saves the state of the newly sealed segments if any of them ends below the base offset of its
// successor. Recovery would otherwise mistake that gap for a torn write, and truncate flushed batches.
func (w *flushWork) saveGaps(l *Log) error {
	for i := len(w.states) - 1; i >= 0; i-- {
		if !w.states[i].endsInGap {
			continue
		}
		for _, pending := range w.states[:i+1] {
			if err := l.saveSealed(pending); err != nil {
				return err
			}
		}
		return l.env.syncStore()
	}
	return nil
}
