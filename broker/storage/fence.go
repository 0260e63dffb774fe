package storage

import (
	"fmt"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
)

// A broker learns of a new leader only after a delay. Appends and truncations therefore carry a leader epoch, and are
// rejected if the log is in another epoch. The check and the change are atomic.

// Lead puts the log in the leader role. The epoch starts at the log end offset, and Append must be called with exactly
// this epoch. The epoch is persisted with its first record. A stale epoch is ignored.
//
// A log that ends below the remote end offset rejects appends, because they would reuse offsets. StartAs must first
// restart it at the remote end offset.
func (l *Log) Lead(epoch kafka.LeaderEpoch) {
	l.leadershipLock <- struct{}{}
	defer func() { <-l.leadershipLock }()
	remoteEnd := l.remoteEnd()
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch < l.epoch {
		return
	}
	l.leads, l.epoch = l.endOffset.Load() >= remoteEnd, epoch
	l.publishStableBound(l.highWatermark.Load())
	if !l.leads {
		l.epochs.dropAssigned()
		l.env.logger.Error("log rejects appends because it ends before the remote end offset",
			"partition", l.topicPartition.String(),
			"end", l.endOffset.Load(), "remote_end", remoteEnd)
		return
	}
	l.beginEpoch()
}

// beginEpoch starts the leader's epoch at the log end offset, unless the epoch already has records. l.mu must be held.
func (l *Log) beginEpoch() {
	l.epochs.dropAssigned()
	if l.epochs.assign(l.epoch, l.endOffset.Load()) {
		l.epochs.assigned = true
	}
}

// Follow puts the log in the follower role. Append then fails with NOT_LEADER_OR_FOLLOWER, and AppendFetched,
// TruncateAs and StartAs must be called with exactly this epoch. A stale epoch is ignored.
func (l *Log) Follow(epoch kafka.LeaderEpoch) {
	l.leadershipLock <- struct{}{}
	defer func() { <-l.leadershipLock }()
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch < l.epoch {
		return
	}
	l.leads, l.epoch = false, epoch
	l.forgetGap()
	l.publishStableBound(l.highWatermark.Load())
	l.epochs.dropAssigned() // drop an epoch without records: the new leader may send records of older epochs
}

// checkLeading returns an error unless the log is the leader in this epoch and is not being truncated. l.mu must be
// held.
func (l *Log) checkLeading(epoch kafka.LeaderEpoch) error {
	if l.leads && epoch == l.epoch && epoch >= l.epochs.entries.Latest() && !l.truncating || breakage.NoFence {
		return nil
	}
	return fmt.Errorf("append to %s: this broker is not the leader in epoch %d: %w",
		l.topicPartition, epoch, kafka.NotLeaderOrFollower)
}

// checkFollowing returns an error unless the log is a follower in this epoch. l.mu must be held.
func (l *Log) checkFollowing(epoch kafka.LeaderEpoch) error {
	if err := l.checkEpoch(epoch); err != nil || !l.leads {
		return err
	}
	return fmt.Errorf("%s is the leader in epoch %d, not a follower: %w", l.topicPartition, epoch, kafka.FencedLeaderEpoch)
}

// checkEpoch returns an error unless epoch is the log's current leader epoch. l.mu must be held.
func (l *Log) checkEpoch(epoch kafka.LeaderEpoch) error {
	if epoch == l.epoch {
		return nil
	}
	return fmt.Errorf("cannot change %s in leader epoch %d: the current epoch is %d: %w",
		l.topicPartition, epoch, l.epoch, kafka.FencedLeaderEpoch)
}
