package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// announce is called when a broker registers with a new rack or flush policy, which may change whether leaders flush
// before they acknowledge. It appends a change for each partition that has the broker in its ISR and is not in changes
// yet. The change preserves the old witnesses until the leader has applied it, and so has flushed.
func announce(
	img *image.Image, sessions *Sessions, broker kafka.BrokerID, changes []command.PartitionChange,
) []command.PartitionChange {
	s := situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	return s.preserveWitnesses(changes, func(p *image.Partition) bool { return slices.Contains(p.ISR, broker) })
}

// AnnounceLevel is like announce, for partitions whose leaders start to wait for their disks at a new feature level.
func AnnounceLevel(before, after *image.Image) []command.PartitionChange {
	s, next := situation{Image: before, doubtful: kafka.NoBroker}, situation{Image: after}
	return s.preserveWitnesses(nil, func(p *image.Partition) bool { return next.waitsForDisk(p) && !s.waitsForDisk(p) })
}

func (s *situation) preserveWitnesses(changes []command.PartitionChange, concerned func(*image.Partition) bool,
) []command.PartitionChange {
	changed := map[kafka.TopicIDPartition]bool{}
	for i := range changes {
		changed[changes[i].Partition] = true
	}
	for _, p := range among(s.Image, nil) {
		if !changed[p.ID] && len(p.Replicas) > 1 && p.Leader != kafka.NoBroker && concerned(p.Partition) {
			change := keep(p.Partition)
			change.Partition, change.Witnesses = p.ID, s.witnesses(p.Partition)
			changes = append(changes, change)
		}
	}
	return changes
}
