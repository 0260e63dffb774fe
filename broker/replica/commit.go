package replica

import (
	"errors"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// CommitItem is one partition whose high watermark has to reach an offset.
type CommitItem struct {
	Partition *Partition
	Offset    int64
	// LeaderEpoch is the epoch in which Offset was obtained. In another epoch, it may refer to other records.
	LeaderEpoch kafka.LeaderEpoch
}

// Commit is a delayed operation that waits for the high watermarks of some partitions to reach given offsets. Its uses
// include acks=all, transaction markers, and requests that must see all earlier appends, such as ListOffsets for the
// latest offset.
type Commit struct {
	items []CommitItem
	done  chan struct{}
}

// AwaitCommit starts waiting, for at most timeout, until every item is committed or has failed. It does not block. It
// requests a flush of the partitions that use group commit.
func (m *Manager) AwaitCommit(items []CommitItem, timeout time.Duration) *Commit {
	if settled(items) {
		return &Commit{items: items, done: m.settled}
	}
	commit := &Commit{items: items, done: make(chan struct{})}
	keys := make([]*Partition, len(items))
	for i, item := range items {
		keys[i] = item.Partition
		if item.Partition.log != nil && item.Partition.groupCommit() {
			item.Partition.log.RequestFlush()
		}
	}
	m.waiters.Watch(commit, timeout, keys...)
	return commit
}

// Done returns a channel that is closed when every item is committed or has failed, or the wait times out.
func (c *Commit) Done() <-chan struct{} { return c.done }

// Err returns the result for item i after the wait: nil if it is committed, or else the partition's error. It returns
// kafka.RequestTimedOut if the wait timed out, or if the fault that ended the wait has already passed.
func (c *Commit) Err(i int) error { return c.items[i].err(true) }

func (item CommitItem) err(expired bool) error {
	// Read the high watermark before checking the epoch. A later read could see the next leader's high watermark.
	committed := item.Partition.log != nil && item.Partition.log.HighWatermark() >= item.Offset
	_, state, err := item.Partition.leading(kafka.NoLeaderEpoch)
	switch {
	case err != nil && !errors.Is(err, kafka.KafkaStorageError):
		return err
	case state.epoch != item.LeaderEpoch:
		return kafka.NotLeaderOrFollower
	case committed:
		return nil // the records are committed, even if the disk has failed since
	case err != nil:
		return err
	case item.Partition.isolated.Load():
		return ErrIsolated
	case state.isr < state.minimum:
		return kafka.NotEnoughReplicasAppended // nothing is committed until more replicas are in sync
	case expired:
		return kafka.RequestTimedOut
	}
	return errPending
}

// errPending marks an item that is neither committed nor failed.
const errPending = pendingError("not committed yet")

type pendingError string

func (e pendingError) Error() string { return string(e) }

// TryComplete implements purgatory.Operation.
func (c *Commit) TryComplete() bool {
	if !settled(c.items) {
		return false
	}
	close(c.done)
	return true
}

// settled reports whether every item is committed or has failed.
func settled(items []CommitItem) bool {
	for _, item := range items {
		if item.err(false) == errPending {
			return false
		}
	}
	return true
}

// Expire implements purgatory.Operation.
func (c *Commit) Expire() { close(c.done) }
