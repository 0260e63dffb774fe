package storage

import "fmt"

// Prepend starts to write a segment from baseOffset up to endBase, which must be the base offset of the first local
// segment. The caller must supply all of the log's batches in that range. Until Commit has saved the lower local log
// start offset, recovery deletes the new segment like any other below that offset.
func (l *Log) Prepend(baseOffset, endBase int64) (*Rewrite, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	w := &Rewrite{log: l, dir: l.dir(), into: l.newSegment(baseOffset), endBase: endBase}
	if len(l.segments) > 0 {
		w.precedes = l.segments[0]
	}
	fits := baseOffset < endBase && w.mayPrepend()
	l.mu.Unlock()
	if !fits {
		return nil, fmt.Errorf("prepend [%d, %d) to %s: %w", baseOffset, endBase, l.topicPartition, ErrSegmentsChanged)
	}
	return w.begin()
}

// CheckRoom returns ErrNoSpace unless the log's directory has size bytes free beyond its reserve.
func (l *Log) CheckRoom(size int64) error { return l.dir().room(size) }

// mayPrepend reports whether the log still begins with the segment that the new one precedes, and knows the leader
// epochs and producer state of the earlier records. It needs mu.
func (w *Rewrite) mayPrepend() bool {
	l := w.log
	return !l.closed && len(l.segments) > 0 && l.segments[0] == w.precedes && w.precedes.baseOffset == w.endBase &&
		!l.AwaitsRecall() && !l.AwaitsEpochs()
}

// resetCleaner makes the log cleaner start again, because the prepended records may have the keys of later ones. The
// caller must hold Log.swapping.
func (l *Log) resetCleaner() error {
	all := *l.cleaned.Load()
	all[LocalCopy] = Cleaned{}
	return l.saveCleaned(&all)
}
