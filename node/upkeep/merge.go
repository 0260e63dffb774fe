package upkeep

import (
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/tiering/merge"
)

// Tiered returns this broker's partitions with remote storage, except attached ones, adapted for the merger of small
// remote segments.
func (p *Partitions) Tiered(cleaner *compaction.Cleaner) []merge.Partition {
	var all []merge.Partition
	for _, partition := range p.Replicas.Partitions() {
		if partition.Config().RemoteStorageEnable && !partition.Attached() {
			all = append(all, &mergedPartition{Partition: partition, partitions: p, cleaner: cleaner})
		}
	}
	return all
}

// mergedPartition implements merge.Partition. It exposes the compaction progress, so that the merger does not interfere
// with the log cleaner, which merges the segments that it cleans.
type mergedPartition struct {
	*replica.Partition
	partitions *Partitions
	cleaner    *compaction.Cleaner
}

// Cleaned implements merge.Partition.
func (m *mergedPartition) Cleaned() (offset int64, cleaning bool) {
	if !isCompacted(m.Partition) {
		return 0, false
	}
	log, err := m.Log()
	if err != nil {
		return 0, true // without the log the progress is unknown, so report the partition as being cleaned
	}
	return remoteCleaned(log, m.partitions.tierOf(m.Partition)).Offset, m.cleaner.Cleans(m.TopicPartition())
}
