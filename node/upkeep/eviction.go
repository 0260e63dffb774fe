package upkeep

import (
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/retention"
)

// Cache implements retention.Cache with the local logs of tiered partitions. All fields are required.
type Cache struct {
	*Partitions
	// Ready reports whether the node has verified that its cluster owns the bucket, and has caught up with the metadata.
	// Nothing is evicted until then, because tiered storage may have been disabled without the node's knowledge.
	Ready func() bool
	// UnsuspectedEnd returns the first offset in [from, to) whose remote segment is suspected to be missing or corrupt. If
	// there is none, it returns to.
	UnsuspectedEnd func(id kafka.TopicIDPartition, from, to int64) int64
	// Unconfirmed reports whether the object store has recently failed to confirm that it has a partition's objects.
	Unconfirmed func(kafka.TopicIDPartition) bool
}

var _ retention.Cache = Cache{}

// allowsEviction reports whether a partition's uploaded segments may be deleted from the disk early. It takes no lock.
// _schemas is never evicted, because every node must be able to load it during an outage of the bucket. Nor are the
// internal topics, which coordinators read only from the disk.
func allowsEviction(partition *replica.Partition) bool {
	cfg := partition.Config()
	return cfg.RemoteStorageEnable && !cfg.RemoteCopyDisable && !cfg.RegistryManaged && !partition.Attached() &&
		!kafka.IsInternalTopic(partition.TopicPartition().Topic)
}

// CachedLogs implements retention.Cache.
func (c Cache) CachedLogs(dir string) (logs []retention.CachedLog, logBytes int64) {
	ready, img := c.Ready(), c.Image()
	for _, partition := range c.Replicas.Partitions() {
		log, err := partition.Log()
		if err != nil || partition.Attached() || log.Dir() != dir {
			continue
		}
		logBytes += log.Size()
		spec, known := img.PartitionByID(partition.ID())
		if !ready || !known || spec.Tier == nil || !allowsEviction(partition) {
			continue
		}
		retained := retainedLog{partition: partition, all: c.Partitions}
		logs = append(logs, retention.CachedLog{
			Partition: partition.TopicPartition(), Follower: retained.follows(), Segments: localSegments(log),
			RemoteEnd: spec.Tier.End, Unconfirmed: c.Unconfirmed(partition.ID()),
			EvictableEnd: c.UnsuspectedEnd(partition.ID(), log.LocalLogStartOffset(), retained.uploadedEnd(log)),
		})
	}
	return logs, logBytes
}

// Evict implements retention.Cache.
func (c Cache) Evict(tp kafka.TopicPartition, offset int64, confirmed func()) (bytes int64, err error) {
	partition, err := c.Replicas.Partition(tp)
	if err != nil {
		return 0, retention.ErrUnknown
	}
	log, err := partition.Log()
	if err != nil {
		return 0, retention.ErrUnknown
	}
	retained := retainedLog{partition: partition, all: c.Partitions}
	// Recheck the settings under the log's lock. When tiered storage is being disabled, a replica that has the new
	// settings reads its local log start offset under the same lock and reports it. No eviction may move that offset
	// afterwards, even one that has waited long for the disk.
	return log.Evict(retained.confirmedEnd(log, offset, confirmed), func() bool { return allowsEviction(partition) })
}

// Roll implements retention.Cache. Unlike Partitions.Roll, it does not wait for a flush.
func (c Cache) Roll(tp kafka.TopicPartition) error {
	retained := c.Retained(tp)
	if retained == nil {
		return retention.ErrUnknown
	}
	return retained.Roll()
}
