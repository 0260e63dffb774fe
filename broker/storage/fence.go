package storage

import (
	"fmt"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
)

// A broker hears of another leader later than that leader begins. Whatever changes a log therefore names the leader
// epoch in whose name it does so, and is refused if another has begun: check and change are one step.

// Lead makes the log the leader's. The epoch starts at the log end offset, and only Append with exactly this epoch can
// write. The epoch is persisted with its first record. A stale epoch is ignored.
//
// A log that ends below the remote end offset rejects appends, because they would reuse offsets. StartAs must first
// restart it at the remote end offset.
func (l *Log) Lead(epoch kafka.LeaderEpoch) {
	l.ruling <- struct{}{}
	defer func() { <-l.ruling }()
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

// beginEpoch has the epoch of a leadership begin at the log end, unless it has records already; it needs mu.
func (l *Log) beginEpoch() {
	l.epochs.dropAssigned()
	if l.epochs.assign(l.epoch, l.endOffset.Load()) {
		l.epochs.assigned = true
	}
}

// Follow makes the log a follower's. Append then fails with NOT_LEADER_OR_FOLLOWER, and only AppendFetched, TruncateAs
// and StartAs with exactly this epoch can change the log. A stale epoch is ignored.
func (l *Log) Follow(epoch kafka.LeaderEpoch) {
	l.ruling <- struct{}{}
	defer func() { <-l.ruling }()
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch < l.epoch {
		return
	}
	l.leads, l.epoch = false, epoch
	l.forgetGap()
	l.publishStableBound(l.highWatermark.Load())
	l.epochs.dropAssigned() // nothing was written under it, and the leader may have records of older ones
}

// checkLeading reports whether records may be appended under an epoch; it needs mu.
func (l *Log) checkLeading(epoch kafka.LeaderEpoch) error {
	if l.leads && epoch == l.epoch && epoch >= l.epochs.entries.Latest() && !l.cutting || breakage.NoFence {
		return nil
	}
	return fmt.Errorf("append to %s: this broker is not the leader in epoch %d: %w",
		l.topicPartition, epoch, kafka.NotLeaderOrFollower)
}

// checkFollowing reports whether the log may be changed after the leader of an epoch; it needs mu.
func (l *Log) checkFollowing(epoch kafka.LeaderEpoch) error {
	if err := l.checkEpoch(epoch); err != nil || !l.leads {
		return err
	}
	return fmt.Errorf("%s is the leader in epoch %d, not a follower: %w", l.topicPartition, epoch, kafka.FencedLeaderEpoch)
}

// checkEpoch reports whether an epoch is the one in which the log leads or follows; it needs mu.
func (l *Log) checkEpoch(epoch kafka.LeaderEpoch) error {
	if epoch == l.epoch {
		return nil
	}
	return fmt.Errorf("cannot change %s in leader epoch %d: the current epoch is %d: %w",
		l.topicPartition, epoch, l.epoch, kafka.FencedLeaderEpoch)
}
