package storage

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// AbortedTransactions returns the aborted transactions that overlap [start, end), ordered by first offset, so that
// read_committed consumers can skip their records. It includes transactions whose markers are in later segments. end
// must not exceed the last stable offset, so that every transaction in the range is decided.
func (l *Log) AbortedTransactions(start, end int64) ([]AbortedTransaction, error) {
	for {
		found, err := l.abortedTransactions(start, end)
		if err != errSegmentRemoved { // retry if a segment was removed during the lookup
			return found, err
		}
	}
}

// withAborted adds the aborted transactions to the result of a read of s. On an error, it releases the result. If s has
// left the log meanwhile, it returns errSegmentRemoved: the batches are still readable, but their index entries may be
// gone.
func (l *Log) withAborted(read ReadResult, s *segment, offset int64) (_ ReadResult, err error) {
	if read.Aborted, err = l.AbortedTransactions(offset, read.NextOffset); err == nil && !l.has(s) {
		err = errSegmentRemoved
	}
	if err != nil {
		read.Region.Release()
		return ReadResult{}, err
	}
	return read, nil
}

func (l *Log) abortedTransactions(start, end int64) (found []AbortedTransaction, err error) {
	views, err := l.viewsWithAborted(start)
	if err != nil {
		return nil, err
	}
	for i, settled := 0, false; i < len(views) && !settled; i++ {
		before := found
		err = views[i].withIndexes(func() (err error) {
			found, settled, err = views[i].collectAborted(before, start, end)
			return err
		})
		if err == errSegmentRemoved {
			return nil, err
		}
		if err != nil {
			return nil, l.readError(views[i].segment, err)
		}
	}
	slices.SortFunc(found, func(a, b AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return found, nil
}

// viewsWithAborted returns views of the segments that contain aborted transactions, starting with the segment that
// covers offset. Usually there are none.
func (l *Log) viewsWithAborted(offset int64) (views []segmentView, err error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, fmt.Errorf("read %s: the log is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	for i := max(l.segmentIndex(offset), 0); i < len(l.segments); i++ {
		s := l.segments[i]
		if s.abortedEntries.Load() > 0 || s.indexes != nil && len(s.indexes.aborted) > 0 {
			views = append(views, l.viewOf(i))
		}
	}
	return views, nil
}

func (v *segmentView) collectAborted(into []AbortedTransaction, start, end int64) (
	found []AbortedTransaction, settled bool, err error,
) {
	open, release := v.open, v.release
	if v.segment.missing.Load() { // readers of earlier segments need only its index
		open, release = v.openIndexes, v.releaseIndexes
	}
	if err := open(); err != nil {
		return into, false, err
	}
	defer release()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	found, settled = collectAborted(into, v.aborted, start, end)
	return found, settled, v.checkAborted()
}
