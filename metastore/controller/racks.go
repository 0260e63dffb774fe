package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// announce adds to the changes of a registration one for each other partition that has the broker in its ISR. The
// broker's rack or flush policy changes, and with it perhaps whether the leader flushes before it acknowledges. The
// witnesses by the old rule count until the leader has applied the change, and so flushed.
func announce(
	img *image.Image, sessions *Sessions, broker kafka.BrokerID, changes []command.PartitionChange,
) []command.PartitionChange {
	s := situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	changed := map[kafka.TopicIDPartition]bool{}
	for i := range changes {
		changed[changes[i].Partition] = true
	}
	for _, p := range among(img, nil) {
		if !changed[p.ID] && len(p.Replicas) > 1 && p.Leader != kafka.NoBroker && slices.Contains(p.ISR, broker) {
			change := keep(p.Partition)
			change.Partition, change.Witnesses = p.ID, s.witnesses(p.Partition)
			changes = append(changes, change)
		}
	}
	return changes
}
