package epochs

import (
	"sort"

	"github.com/firnlog/firn/internal/kafka"
)

// Start is a leader epoch and the offset of its first record, which compaction may have removed.
type Start struct {
	Epoch       kafka.LeaderEpoch
	StartOffset int64
}

// End is the result of looking up where an epoch ends, as in OffsetForLeaderEpoch. Normally it holds the log's newest
// epoch that is not above the requested one, and that epoch's exclusive end offset. Both are -1 if the end is unknown.
type End struct {
	Epoch     kafka.LeaderEpoch
	EndOffset int64
}

// Unknown returns the End that stands for an unknown epoch, with both fields -1.
func Unknown() End { return End{Epoch: kafka.NoLeaderEpoch, EndOffset: -1} }

// History lists the leader epochs of a log, possibly only the most recent ones. Epochs increase, and offsets do not
// decrease.
type History []Start

// Latest returns the newest epoch, or kafka.NoLeaderEpoch.
func (h History) Latest() kafka.LeaderEpoch {
	if len(h) == 0 {
		return kafka.NoLeaderEpoch
	}
	return h[len(h)-1].Epoch
}

// At returns the epoch of the record at an offset, or kafka.NoLeaderEpoch if the history starts later.
func (h History) At(offset int64) kafka.LeaderEpoch {
	return h[:sort.Search(len(h), func(i int) bool { return h[i].StartOffset > offset })].Latest()
}

// Through returns the history without the epochs above the given one. It shares the memory of h.
func (h History) Through(epoch kafka.LeaderEpoch) History {
	n := sort.Search(len(h), func(i int) bool { return h[i].Epoch > epoch })
	return h[:n:n]
}

// Clamp lowers an end offset, so that no record below it has an epoch above the given one.
func (h History) Clamp(epoch kafka.LeaderEpoch, endOffset int64) int64 {
	if next := len(h.Through(epoch)); next < len(h) {
		return min(endOffset, h[next].StartOffset)
	}
	return endOffset
}

// EndOf returns where an epoch ends, as OffsetForLeaderEpoch does. An epoch above the latest one is unknown.
func (h History) EndOf(epoch kafka.LeaderEpoch, logEnd int64) End {
	if epoch == kafka.NoLeaderEpoch || len(h) == 0 || epoch > h.Latest() {
		return Unknown()
	}
	switch next := len(h.Through(epoch)); next {
	case len(h):
		return End{epoch, logEnd}
	case 0: // the epoch is older than every epoch in h
		return End{epoch, h[0].StartOffset}
	default:
		return End{h[next-1].Epoch, h[next].StartOffset}
	}
}

// ClosedEndOf is like EndOf, but returns the latest epoch and logEnd for an epoch above the latest one. It is meant for
// a log that a cluster link copies, whose history does not include the local leader's epoch. If h is empty, it behaves
// like OpenEndOf.
func (h History) ClosedEndOf(epoch kafka.LeaderEpoch, logEnd int64) End {
	if len(h) > 0 && epoch > h.Latest() {
		return End{h.Latest(), logEnd}
	}
	return h.OpenEndOf(epoch, logEnd)
}

// OpenEndOf is like EndOf, but treats an epoch above the latest one as the current epoch, ending at logEnd. It is meant
// for a history that may lag behind its log, such as a history read from the bucket.
func (h History) OpenEndOf(epoch kafka.LeaderEpoch, logEnd int64) End {
	if epoch > h.Latest() {
		return End{epoch, logEnd}
	}
	return h.EndOf(epoch, logEnd)
}
