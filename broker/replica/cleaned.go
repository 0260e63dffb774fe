package replica

import (
	"math"
	"slices"
	"sync"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// Each replica cleans its own log. A replica that was away may still have the records that a tombstone deletes, and
// would bring them back if it copied the rest from others after the tombstone has gone. So tombstones, and markers of
// transactions, stay until every assigned replica is cleaned beyond them. Followers tell the leader how far they are,
// and the leader tells each of them how far all others are.

// cleanedReplicas is what is known of the other replicas of a partition, in one leader epoch: offsets of another one
// may have other records.
type cleanedReplicas struct {
	mu     sync.Mutex // guards the fields below; a leaf
	epoch  kafka.LeaderEpoch
	others []cleanedReplica // on other brokers
	told   int64            // by the leader: how far all others are cleaned
}

type cleanedReplica struct {
	broker kafka.BrokerID
	offset int64 // 0 until it has told
}

// assign takes over the replicas of an image.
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

// least is how far all other replicas but one are cleaned, as the leader knows.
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

// Cleaned returns the offset up to which this replica is compacted and its coordinator, if any, has read it. A follower
// reports it to the leader.
func (p *Partition) Cleaned() int64 {
	if p.log == nil {
		return 0
	}
	return min(p.log.Cleaned(storage.LocalCopy).Offset, p.seen())
}

// seen is up to where a coordinator's view has the records.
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

// followerCleaned takes note of how far a follower is cleaned, which has told in a leader epoch. The others come to
// know.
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

// OthersCleaned records the CleanedBesides offset that the leader of an epoch has sent.
func (p *Partition) OthersCleaned(epoch kafka.LeaderEpoch, offset int64) {
	p.cleaned.mu.Lock()
	defer p.cleaned.mu.Unlock()
	if p.cleaned.epoch == epoch {
		p.cleaned.told = offset
	}
}

// CleanedElsewhere is the offset below which no other replica, and no view of this one, needs tombstones any more;
// math.MaxInt64 if there are none.
func (p *Partition) CleanedElsewhere() int64 {
	elsewhere := p.cleaned.least(kafka.NoBroker)
	if elsewhere != math.MaxInt64 && p.Leader() != p.manager.options.BrokerID {
		p.cleaned.mu.Lock()
		elsewhere = p.cleaned.told
		p.cleaned.mu.Unlock()
	}
	return min(elsewhere, p.seen())
}

// ExpectsReplicas reports whether the partition gets other replicas as the cluster's brokers join, such as after a
// quorum recovery. A single node expects none, whatever its topics ask for.
func (p *Partition) ExpectsReplicas() bool {
	img := p.manager.newest()
	topic, _ := img.TopicInfoByID(p.id.ID)
	return topic.ReplicationFactor > 1 && (len(img.Voters) > 1 || len(img.Brokers) > 1)
}
