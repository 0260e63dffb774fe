package storage

import (
	"fmt"
	"math"
	"runtime/debug"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// SegmentInfo describes a local segment.
type SegmentInfo struct {
	BaseOffset         int64
	EndOffset          int64 // exclusive: the next segment's base, or the log end
	Size               int64
	IndexBytes         int64 // size of the offset index or the time index, whichever is larger
	FirstTimestamp     int64 // largest timestamp of the first batch, or −1
	MaxTimestamp       int64 // −1 if there is none
	MaxTimestampOffset int64 // offset of the first record with MaxTimestamp
	FirstAppendedAt    int64 // broker time of the first append in Unix ms, or −1 if unknown
	LastAppendedAt     int64
	Sealed             bool
	Flushed            bool
	Damaged            bool // the segment is known to be corrupt, which blocks its normal upload
}

// Segments lists the local segments, oldest first; the last is the active one. It returns nil if the log is closed.
func (l *Log) Segments() []SegmentInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	infos := make([]SegmentInfo, len(l.segments))
	for i, s := range l.segments {
		infos[i] = SegmentInfo{
			BaseOffset:         s.baseOffset,
			EndOffset:          l.endOffset.Load(),
			Size:               s.state.Size,
			IndexBytes:         s.indexBytes(),
			FirstTimestamp:     s.state.FirstTimestamp,
			MaxTimestamp:       s.state.MaxTimestamp,
			MaxTimestampOffset: s.state.MaxTimestampOffset,
			FirstAppendedAt:    s.state.FirstAppendedAt,
			LastAppendedAt:     s.state.LastAppendedAt,
			Sealed:             s.state.Sealed,
			Flushed:            s.state.EndOffset <= l.flushedOffset.Load(),
			Damaged:            s.damage.Load() != nil,
		}
		if i > 0 {
			infos[i-1].EndOffset = s.baseOffset
		}
	}
	return infos
}

// MinTimestamp returns the smallest record timestamp in the segments that overlap [from, to), or math.MaxInt64. It
// omits the segments whose minimum is unknown, such as those that were begun before a restart.
func (l *Log) MinTimestamp(from, to int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	oldest := int64(math.MaxInt64)
	for _, s := range l.segments {
		if s.state.Size > 0 && s.minTimestamp.Known && s.state.EndOffset > from && s.baseOffset < to {
			oldest = min(oldest, s.minTimestamp.Ms)
		}
	}
	return oldest
}

// SegmentFiles are the data and indexes of a sealed segment, for an upload.
type SegmentFiles struct {
	Data         vfs.Region // holds a reference to the segment; the caller must release it exactly once
	OffsetIndex  []byte     // in the format of Kafka's .index file
	TimeIndex    []byte
	EndOffset    int64 // base offset of the next segment
	MinTimestamp record.Minimum
}

// SegmentFiles opens a sealed segment for upload. The log start offset may lie inside the segment, or even past its end
// if the segment has not been deleted yet.
func (l *Log) SegmentFiles(baseOffset int64) (SegmentFiles, error) {
	view, err := l.sealedView(baseOffset)
	if err != nil {
		return SegmentFiles{}, err
	}
	if err := view.acquireChecked(); err != nil {
		if err == errSegmentRemoved { // a rewrite may have replaced the segment
			return l.SegmentFiles(baseOffset)
		}
		return SegmentFiles{}, l.readError(view.segment, err)
	}
	files, err := view.copyIndexes()
	view.releaseIndexes()
	if err != nil {
		view.segment.Release()
		return SegmentFiles{}, l.readError(view.segment, err)
	}
	files.Data, files.EndOffset = vfs.NewRegion(l.env.heavy.File(view.file), 0, view.size, view.segment), view.nextBase
	files.MinTimestamp = view.segment.minTimestamp
	return files, nil
}

// CorruptSegmentFiles is like SegmentFiles, but for a segment that is known to be corrupt. Its indexes may be missing.
func (l *Log) CorruptSegmentFiles(baseOffset int64) (SegmentFiles, error) {
	view, err := l.sealedView(baseOffset)
	if err != nil {
		return SegmentFiles{}, err
	}
	if err = view.open(); err != nil { // the indexes could not be rebuilt
		view.maps = nil
		err = view.open()
	}
	if err != nil {
		return SegmentFiles{}, l.readError(view.segment, err)
	}
	files, _ := view.copyIndexes()
	view.releaseIndexes()
	files.Data, files.EndOffset = vfs.NewRegion(l.env.heavy.File(view.file), 0, view.size, view.segment), view.nextBase
	return files, nil
}

// sealedView finds a sealed segment by its base offset.
func (l *Log) sealedView(baseOffset int64) (segmentView, error) {
	if err := l.Err(); err != nil {
		return segmentView{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.segmentIndex(baseOffset)
	if l.closed || at < 0 || at == len(l.segments)-1 || l.segments[at].baseOffset != baseOffset {
		return segmentView{}, fmt.Errorf("%s has no sealed segment with base offset %d: %w",
			l.topicPartition, baseOffset, kafka.OffsetOutOfRange)
	}
	return l.viewOf(at), nil
}

func (v *segmentView) copyIndexes() (files SegmentFiles, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	return SegmentFiles{OffsetIndex: slices.Clone(v.offsets), TimeIndex: slices.Clone(v.times)}, nil
}

// MarkDamaged marks a segment as corrupt. This blocks its normal upload, and makes every read of it check for
// corruption.
func (l *Log) MarkDamaged(baseOffset int64, damage *CorruptError) {
	l.mu.Lock()
	var found *segment
	for _, s := range l.segments {
		if s.baseOffset == baseOffset {
			found = s
		}
	}
	l.mu.Unlock()
	if found != nil {
		_ = l.readError(found, damage) // records and logs the corruption
	}
}
