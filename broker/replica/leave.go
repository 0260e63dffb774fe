package replica

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// leave deletes the replicas that a reassignment has taken from this broker.
func (m *Manager) leave(img *image.Image, changed []kafka.TopicIDPartition) {
	var gone []*Partition
	seen := map[kafka.TopicIDPartition]bool{} // a delta may name a partition twice
	m.mu.RLock()
	for _, id := range changed {
		if spec, found := img.PartitionByID(id); found && !m.has(spec) && m.byID[id] != nil && !seen[id] {
			gone, seen[id] = append(gone, m.byID[id]), true
		}
	}
	m.mu.RUnlock()
	if len(gone) > 0 {
		m.options.Logger.Info("deleting replicas that were reassigned to other brokers", "partitions", len(gone))
		m.remove(gone)
	}
}

// leaveUnseen is like leave, for an image that skips changes, such as a snapshot. A replica may also have been removed
// and added again without this broker noticing.
func (m *Manager) leaveUnseen(img *image.Image) {
	var held []kafka.TopicIDPartition
	for _, p := range m.Partitions() {
		held = append(held, p.id)
	}
	m.leave(img, held)
	clear(m.withheld)
	for _, log := range m.options.Logs.Logs() {
		id := kafka.TopicIDPartition{ID: log.TopicID(), Partition: log.TopicPartition().Partition}
		spec, found := img.PartitionByID(id)
		own := m.options.BrokerID
		// Removing a replica bumps the leader epoch, so a log with records of the current epoch was replicated after
		// any removal.
		if !found || !slices.Contains(spec.Adding, own) || spec.Needs(own) || log.LatestEpoch() == spec.Epoch {
			continue
		}
		// The old log cannot be reused if it is in another log directory, or is compacted: it may have keys whose
		// tombstones the other replicas have removed since.
		topic, _ := img.TopicByID(id.ID)
		if log.DirectoryID() == spec.Directory(own) && !m.resolve(img, topic).CleanupCompact {
			continue
		}
		switch p, err := m.PartitionByID(id); {
		case err != nil && !m.registered(img):
			// Do not delete the log yet. The leader may have seen it catch up, and the leader's ISR expansion can still succeed
			// until this broker has registered again.
			m.withheld[id] = true
		case err != nil:
			m.deleteLog(log.TopicPartition())
		case p.LeaderEpoch() != spec.Epoch:
			m.remove([]*Partition{p})
		}
	}
}

// absence returns the error for a partition that was removed from this broker.
func (s *leadership) absence() error {
	if s.elsewhere {
		return kafka.NotLeaderOrFollower
	}
	return kafka.UnknownTopicOrPartition
}

// OffsetLag returns how far this replica's log end offset is behind the last high watermark from its leader. It returns
// 0 if the replica is the leader or has no log.
func (p *Partition) OffsetLag() int64 {
	if p.log == nil || p.Leader() == p.manager.options.BrokerID {
		return 0
	}
	return max(0, p.leaderHighWatermark.Load()-p.log.EndOffset())
}
