package replica

import (
	"math"
	"slices"
	"sync"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// Each replica compacts its own log. A replica that was offline may still have the records that a tombstone deletes,
// and would resurrect them if it caught up after the tombstone was removed. So tombstones and transaction markers stay
// until every assigned replica is compacted beyond them. Each follower reports its cleaned offset, up to which its log
// is compacted. The leader sends it the lowest cleaned offset of all other replicas in return.

// cleanedReplicas tracks the cleaned offsets of a partition's other replicas. It is reset with each leader epoch,
// because offsets from another epoch may refer to different records.
type cleanedReplicas struct {
	mu     sync.Mutex // guards the fields below; no other lock is taken under it
	epoch  kafka.LeaderEpoch
	others []cleanedReplica // the replicas on other brokers
	told   int64            // on a follower, the lowest cleaned offset of the other replicas, as sent by the leader
}

type cleanedReplica struct {
	broker kafka.BrokerID
	offset int64 // the offset up to which the replica's log is compacted; 0 until it reports one in this leader epoch
}

// assign updates the replica set and the leader epoch.
func (c *cleanedReplicas) assign(self kafka.BrokerID, replicas []kafka.BrokerID, epoch kafka.LeaderEpoch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.others
	if epoch != c.epoch {
		before, c.told = nil, 0
	}
	c.epoch, c.others = epoch, nil
	for _, broker := range replicas {
		if broker == self {
			continue
		}
		replica := cleanedReplica{broker: broker}
		if i := slices.IndexFunc(before, func(r cleanedReplica) bool { return r.broker == broker }); i >= 0 {
			replica = before[i]
		}
		c.others = append(c.others, replica)
	}
}

// least returns the lowest cleaned offset reported by the followers other than except, or math.MaxInt64 if there are no
// such followers.
func (c *cleanedReplicas) least(except kafka.BrokerID) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	least := int64(math.MaxInt64)
	for _, replica := range c.others {
		if replica.broker != except {
			least = min(least, replica.offset)
		}
	}
	return least
}

// Cleaned returns the offset up to which this replica's log is compacted. For a coordinator's partition, it is capped
// at the offset that the local coordinator has read. A follower reports it to the leader.
func (p *Partition) Cleaned() int64 {
	if p.log == nil {
		return 0
	}
	return min(p.log.Cleaned(storage.LocalCopy).Offset, p.seen())
}

// seen returns the offset up to which a coordinator has read the partition, or math.MaxInt64 without one.
func (p *Partition) seen() int64 {
	if p.manager.options.Seen == nil {
		return math.MaxInt64
	}
	return p.manager.options.Seen(p.topicPartition)
}

// CleanerMoved signals that compaction has advanced, so that the other replicas are notified.
func (p *Partition) CleanerMoved() {
	if p.Leader() == p.manager.options.BrokerID {
		p.changed()
	} else {
		p.manager.led.note(p)
	}
}

// LocalStartMoved signals that a log's oldest local segments were deleted, which raises its cleaned offset too.
func (m *Manager) LocalStartMoved(tp kafka.TopicPartition) {
	if p, err := m.Partition(tp); err == nil && p.Config().CleanupCompact {
		p.CleanerMoved()
	}
}

// followerCleaned records the cleaned offset that a follower has reported in a leader epoch, and wakes the other
// followers' fetches if it has changed.
func (p *Partition) followerCleaned(follower kafka.BrokerID, epoch kafka.LeaderEpoch, offset int64) {
	if p.cleaned.note(follower, epoch, offset) {
		p.changed()
	}
}

func (c *cleanedReplicas) note(follower kafka.BrokerID, epoch kafka.LeaderEpoch, offset int64) (moved bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.others {
		if c.others[i].broker == follower && c.epoch == epoch && c.others[i].offset != offset {
			c.others[i].offset, moved = offset, true
		}
	}
	return moved
}

// CleanedBesides returns the lowest cleaned offset of all replicas except one follower. The leader sends it to that
// follower.
func (p *Partition) CleanedBesides(follower kafka.BrokerID) int64 {
	return min(p.Cleaned(), p.cleaned.least(follower))
}

// OthersCleaned records, on a follower, the lowest cleaned offset of the other replicas as sent by the leader. It does
// nothing unless epoch is the current leader epoch.
func (p *Partition) OthersCleaned(epoch kafka.LeaderEpoch, offset int64) {
	p.cleaned.mu.Lock()
	defer p.cleaned.mu.Unlock()
	if p.cleaned.epoch == epoch {
		p.cleaned.told = offset
	}
}

// CleanedElsewhere returns the offset below which no other replica, and no coordinator on this broker, still needs
// tombstones. It is math.MaxInt64 if the partition has neither other replicas nor a coordinator.
func (p *Partition) CleanedElsewhere() int64 {
	elsewhere := p.cleaned.least(kafka.NoBroker)
	if elsewhere != math.MaxInt64 && p.Leader() != p.manager.options.BrokerID {
		p.cleaned.mu.Lock()
		elsewhere = p.cleaned.told
		p.cleaned.mu.Unlock()
	}
	return min(elsewhere, p.seen())
}

// ExpectsReplicas reports whether the partition should have other replicas, even if it has none now, such as after a
// quorum recovery. It is false in a single-node cluster, whatever the topic's replication factor.
func (p *Partition) ExpectsReplicas() bool {
	img := p.manager.newest()
	topic, _ := img.TopicInfoByID(p.id.ID)
	return topic.ReplicationFactor > 1 && (len(img.Voters) > 1 || len(img.Brokers) > 1)
}
