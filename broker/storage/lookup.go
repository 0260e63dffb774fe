package storage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// TimestampOffset is the result of a lookup by timestamp.
type TimestampOffset struct {
	Offset    int64
	Timestamp int64
	Epoch     kafka.LeaderEpoch // the record's leader epoch
}

// OffsetForTimestamp finds the first local record below offset upTo whose timestamp is at least timestamp. It skips
// hidden records, and transaction markers unless ManagerOptions.LookupsCountMarkers is set. It returns false and no
// error if there is no such record.
func (l *Log) OffsetForTimestamp(timestamp, upTo int64) (TimestampOffset, bool, error) {
	return l.offsetForTimestamp(timestamp, upTo, l.env.countMarkers)
}

// RecordOrMarkerSince is like OffsetForTimestamp, but always counts transaction markers, as retention does.
func (l *Log) RecordOrMarkerSince(timestamp, upTo int64) (TimestampOffset, bool, error) {
	return l.offsetForTimestamp(timestamp, upTo, true)
}

func (l *Log) offsetForTimestamp(timestamp, upTo int64, markers bool) (TimestampOffset, bool, error) {
	base := l.VisibleLocalStartOffset()
	for {
		view, more, err := l.viewForTimestamp(base, timestamp)
		if err != nil || !more || view.segment.baseOffset >= upTo {
			return TimestampOffset{}, false, err
		}
		found, ok, err := l.search(context.Background(), &view, upTo, markers,
			func(s record.Search) (record.TimestampOffset, bool, error) { return s.First(timestamp) })
		switch {
		case err == errSegmentRemoved:
			base = l.VisibleLocalStartOffset()
			continue
		case err != nil:
			return TimestampOffset{}, false, l.readError(view.segment, err)
		case ok:
			return found, true, nil
		case view.nextBase < 0:
			return TimestampOffset{}, false, nil
		}
		base = view.nextBase // any matches in this segment are markers, or below the visible start offset
	}
}

// viewForTimestamp returns the first segment whose largest timestamp is at least timestamp, starting with the segment
// that covers offset.
func (l *Log) viewForTimestamp(offset, timestamp int64) (segmentView, bool, error) {
	if err := l.Err(); err != nil {
		return segmentView{}, false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return segmentView{}, false, fmt.Errorf("read %s: the log is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	for i := max(l.segmentIndex(offset), 0); i < len(l.segments); i++ {
		if s := l.segments[i]; s.state.Size > 0 && s.state.MaxTimestamp >= timestamp {
			return l.viewOf(i), true, nil
		}
	}
	return segmentView{}, false, nil
}

// firstAtOrAfter finds the first record of a batch that is at or after both timestamp and startOffset.
func (s *segment) firstAtOrAfter(batch record.Batch, timestamp, startOffset int64) (TimestampOffset, bool, error) {
	found, ok, err := s.env.lookup.OffsetForTimestamp(batch, timestamp, startOffset)
	if !ok || err != nil {
		return TimestampOffset{}, false, err
	}
	return TimestampOffset{Offset: found.Offset, Timestamp: found.Timestamp, Epoch: batch.LeaderEpoch()}, true, nil
}

// MaxTimestamp finds the visible local record below upTo with the largest timestamp, choosing the lowest offset on a
// tie. It returns false if there is no such record. Transaction markers count as in OffsetForTimestamp.
func (l *Log) MaxTimestamp(upTo int64) (TimestampOffset, bool, error) {
	largest, err := l.maxTimestamp(context.Background(), upTo, l.env.countMarkers)
	return largest, err == nil && largest.Offset >= 0, err
}

// NewestTimestamp returns the largest timestamp of the visible local records, or −1 if there is none. Transaction
// markers never count. If ctx ends during a scan, the next call continues it.
func (l *Log) NewestTimestamp(ctx context.Context) (int64, error) {
	largest, err := l.maxTimestamp(ctx, math.MaxInt64, false)
	return largest.Timestamp, err
}

func (l *Log) maxTimestamp(ctx context.Context, upTo int64, markers bool) (TimestampOffset, error) {
	if err := l.Err(); err != nil {
		return TimestampOffset{}, err
	}
	doubtful, largest := l.segmentsForMaxTimestamp(upTo, markers)
	for _, d := range doubtful {
		if d.stored < largest.Timestamp {
			break
		}
		found, ok, err := l.search(ctx, &d.view, upTo, markers,
			func(s record.Search) (record.TimestampOffset, bool, error) { return s.Largest(d.bound) })
		switch {
		case err == errSegmentRemoved:
			return l.maxTimestamp(ctx, upTo, markers)
		case err != nil && err == ctx.Err():
			return TimestampOffset{}, err
		case err != nil:
			return TimestampOffset{}, l.readError(d.view.segment, err)
		case ok && (found.Timestamp > largest.Timestamp ||
			found.Timestamp == largest.Timestamp && found.Offset < largest.Offset):
			largest = found
		}
	}
	return largest, nil
}

// doubtfulMaximum is a segment whose largest timestamp may be a marker's, or is outside the offsets of a lookup.
type doubtfulMaximum struct {
	view   segmentView
	stored int64 // the segment's largest timestamp
	bound  int64 // for record.Search.Largest
}

// segmentsForMaxTimestamp returns the largest timestamp among the segments whose maximum is known to be that of a
// visible record below upTo. It also returns the other segments that may match it, the most promising first.
func (l *Log) segmentsForMaxTimestamp(upTo int64, markers bool) (doubtful []doubtfulMaximum, largest TimestampOffset) {
	largest = TimestampOffset{Offset: -1, Timestamp: record.NoTimestamp, Epoch: kafka.NoLeaderEpoch}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || len(l.segments) == 0 {
		return nil, largest
	}
	l.settleMaxTimestamp(l.active())
	start := l.VisibleLocalStartOffset()
	for i, s := range slices.Backward(l.segments) {
		at, stored := s.state.MaxTimestampOffset, s.state.MaxTimestamp
		switch {
		case s.state.MaxTimestampLast < 0 || s.state.EndOffset <= start || s.baseOffset >= upTo || stored < largest.Timestamp:
		case at < start:
			doubtful = append(doubtful, doubtfulMaximum{l.viewOf(i), stored, record.NoTimestamp})
		case at >= upTo || !markers && !s.maxIsRecord:
			doubtful = append(doubtful, doubtfulMaximum{l.viewOf(i), stored, stored})
		default:
			largest = TimestampOffset{Offset: at, Timestamp: stored, Epoch: l.epochs.entries.At(at)}
		}
	}
	slices.SortStableFunc(doubtful, func(a, b doubtfulMaximum) int { return cmp.Compare(b.stored, a.stored) })
	return doubtful, largest
}
