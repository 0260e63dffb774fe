package epochs

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Covers reports whether a log has the same records as a reader that has reached endOffset with a record of an epoch.
// e is where that epoch ends in the log.
func (e End) Covers(epoch kafka.LeaderEpoch, endOffset int64) bool {
	return e.Epoch >= epoch && e.EndOffset >= endOffset
}

// DivergesAt returns where a follower truncates its log, given where its latest epoch ends at the leader. If it has
// skipped the leader's epoch, it removes only the newer ones, and its next fetch compares again.
func (h History) DivergesAt(logEnd int64, leader End) int64 {
	switch own := h.EndOf(leader.Epoch, logEnd); own.Epoch {
	case leader.Epoch:
		return min(own.EndOffset, leader.EndOffset, logEnd)
	case kafka.NoLeaderEpoch: // the leader's epoch is above all of ours
		return min(leader.EndOffset, logEnd)
	default:
		return min(own.EndOffset, logEnd)
	}
}

// CommonEnd returns the first offset at which another log may have other records, and at most endOffset. It needs no
// further rounds, because it has both histories. An epoch from before the other history counts as common.
func (h History) CommonEnd(other History, endOffset int64) int64 {
	for _, own := range slices.Backward(h) {
		endOffset = other.Clamp(own.Epoch, endOffset)
		if known := other.Through(own.Epoch); len(known) == 0 || known.Latest() == own.Epoch {
			break
		}
		endOffset = min(endOffset, own.StartOffset)
	}
	return endOffset
}
