package epochs

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Covers reports whether a log still has everything that a reader has read. The reader is at endOffset, and its last
// record had the given epoch. e is where that epoch ends in the log.
func (e End) Covers(epoch kafka.LeaderEpoch, endOffset int64) bool {
	return e.Epoch >= epoch && e.EndOffset >= endOffset
}

// DivergesAt returns the offset to which a follower with history h and log end offset logEnd must truncate. leader is
// the end of the follower's latest epoch in the leader's log. If the follower's log lacks leader.Epoch, the result may
// not be final, and the next fetch compares the logs again.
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

// CommonEnd returns the first offset at which the logs with the histories h and other may differ, capped at endOffset.
// Unlike DivergesAt, it returns the final result in one call. An epoch older than every epoch in other is assumed to be
// common to both logs.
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
