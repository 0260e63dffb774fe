package replica

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// A broker whose disk hangs, or that is cut off from the controller, cannot apply metadata changes and would go on
// acting as a leader. Supersede and Isolate make it step down without Apply. They take no log's lock, since a hung
// write may hold it.

// ErrIsolated is returned by a leader that has lost contact with both the controller and its in-sync followers. It is
// the error for acks=all, for consumers whose position is beyond the log, and sometimes for the latest offset.
var ErrIsolated = fmt.Errorf("this broker is isolated from the controller and from the in-sync followers: %w",
	kafka.NotLeaderOrFollower)

// fetchCounts counts follower fetch requests by broker id, modulo the array's length. Brokers that share a counter all
// appear active while any of them is.
type fetchCounts [64]atomic.Uint32

func (c *fetchCounts) of(broker kafka.BrokerID) *atomic.Uint32 { return &c[uint(broker)%uint(len(c))] }

// FetchesBy returns a number that changes with each fetch request of a follower.
func (m *Manager) FetchesBy(follower kafka.BrokerID) uint32 { return m.fetches.of(follower).Load() }

// Led returns the leader epoch of each partition that this broker leads, as far as it has applied the metadata.
func (m *Manager) Led() map[kafka.TopicIDPartition]kafka.LeaderEpoch {
	led := map[kafka.TopicIDPartition]kafka.LeaderEpoch{}
	for _, p := range m.Partitions() {
		if state := p.state.Load(); state.leader == m.options.BrokerID {
			led[p.id] = state.epoch
		}
	}
	return led
}

// Supersede records that another broker leads a partition in epoch, which ends this broker's leadership in all earlier
// epochs. It returns false if that was already known, or the partition is not on this broker.
func (m *Manager) Supersede(id kafka.TopicIDPartition, epoch kafka.LeaderEpoch) bool {
	p, err := m.PartitionByID(id)
	if err != nil || p.superseded.Load() >= int32(epoch) {
		return false
	}
	p.superseded.Store(int32(epoch))
	m.WakeSoon()
	return true
}

// Isolate marks each partition that this broker leads as isolated if it has in-sync followers and silent is true for
// all of them, and clears the mark on all other partitions. An isolated partition rejects acks=all. The result maps
// each isolated partition to its likely new leader. Internal topics are never marked, but left to their coordinators.
//
// alone says that no other broker responds. The rest of the cluster may then be down, and this broker the only one that
// consumers can read. Otherwise it has probably been replaced, so an isolated partition does not list its end either.
func (m *Manager) Isolate(silent func(kafka.BrokerID) bool, alone bool) map[kafka.TopicIDPartition]kafka.BrokerID {
	m.alone.Store(alone)
	img, own := m.newest(), m.options.BrokerID
	successors := map[kafka.TopicIDPartition]kafka.BrokerID{}
	for _, p := range m.Partitions() {
		spec, found := img.PartitionByID(p.id)
		cutOff := found && spec.Leader == own && len(spec.ISR) > 1 &&
			!slices.ContainsFunc(spec.ISR, func(id kafka.BrokerID) bool { return id != own && !silent(id) })
		p.cutOff.Store(cutOff)
		isolated := cutOff && !kafka.IsInternalTopic(p.topicPartition.Topic)
		if was := p.isolated.Swap(isolated); isolated && !was {
			m.WakeSoon()
		}
		if isolated { // the controller elects the first replica that is in sync
			successors[p.id] = spec.Replicas[slices.IndexFunc(spec.Replicas, func(id kafka.BrokerID) bool {
				return id != own && slices.Contains(spec.ISR, id)
			})]
		}
	}
	return successors
}

// CutOff reports whether the leader has lost the controller and its in-sync followers, and so may have been replaced.
func (p *Partition) CutOff() bool { return p.cutOff.Load() }

// mayBeOvertaken reports whether a consumer may have obtained its offset or leader epoch from a successor of this
// isolated leader. The consumer must not get an out-of-range error, which would reset its position.
func (p *Partition) mayBeOvertaken(log *storage.Log, offset int64, epoch kafka.LeaderEpoch) bool {
	return p.isolated.Load() && (offset > log.EndOffset() || epoch > p.state.Load().epoch)
}

// WakeSoon rechecks all delayed operations and offline logs in the background. Its caller may hold a log's locks.
func (m *Manager) WakeSoon() {
	retry.Wake(m.recheck)
}

// wakeWaiting does the work of WakeSoon. It has its own goroutine, because rechecking a fetch may wait for the disk.
func (m *Manager) wakeWaiting(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.recheck:
			m.WakeAll()
			for _, p := range m.Partitions() {
				if p.log != nil && p.log.Err() != nil {
					p.offerResignation()
				}
			}
		}
	}
}
