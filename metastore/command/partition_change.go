package command

import (
	"encoding/binary"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// PartitionChange is a partition's new state, as decided by the controller. It takes effect only if PartitionEpoch is
// still current. A stale change is skipped, but AdmitBroker fails as a whole if the partition has several replicas.
type PartitionChange struct {
	Partition      kafka.TopicIDPartition
	PartitionEpoch int32 // the expected partition epoch; applying the change increments it
	Leader         kafka.BrokerID
	LeaderEpoch    kafka.LeaderEpoch
	ISR            []kafka.BrokerID
	// Directories replaces the log directories of the replicas. Nil leaves them unchanged.
	Directories []kafka.UUID
	// Eligible, Witnesses and Restarted are as in image.Partition, and replace the current values.
	Eligible, Witnesses, Restarted []kafka.BrokerID
	// MinISR replaces image.Partition.MinISR, unless it is 0.
	MinISR int32
	// Replicas, Adding and Removing replace the assignment, together with Directories. They are ignored if Replicas is
	// nil.
	Replicas, Adding, Removing []kafka.BrokerID
}

// version returns the lowest encoding version that can hold the change. Version 2 adds Directories, and version 3 the
// fields after it.
func (c *PartitionChange) version() uint8 {
	switch {
	case len(c.Eligible)+len(c.Witnesses)+len(c.Replicas)+len(c.Adding)+len(c.Removing) > 0 || c.MinISR != 0:
		return version3
	case len(c.Directories) > 0:
		return version2
	}
	return version1
}

// ChangePartitions changes the leaders, ISRs and replica assignments of partitions. The result is a PartitionsChanged.
type ChangePartitions struct {
	Changes []PartitionChange
}

// PartitionsChanged is the result of ChangePartitions: the number of changes applied, and the indexes of the changes
// skipped as stale.
type PartitionsChanged struct {
	Changed  int
	Outdated []int
}

// Type is TypeChangePartitions.
func (ChangePartitions) Type() Type { return TypeChangePartitions }

// bodyVersion is the lowest version that can encode the changes.
func (c ChangePartitions) bodyVersion() uint8 { return changesVersion(c.Changes) }

func (c ChangePartitions) appendBody(dst []byte) []byte {
	dst = appendPartitionChanges(dst, c.Changes)
	return appendChangeDetails(dst, c.Changes, c.bodyVersion())
}

func readChangePartitions(c *Cursor, version uint8) Command {
	changes := readPartitionChanges(c)
	readChangeDetails(c, changes, version)
	return ChangePartitions{Changes: changes}
}

func changesVersion(changes []PartitionChange) uint8 {
	version := uint8(version1)
	for i := range changes {
		version = max(version, changes[i].version())
	}
	return version
}

// appendChangeDetails appends the fields that versions 2 and 3 added. They follow the whole list of changes.
func appendChangeDetails(dst []byte, changes []PartitionChange, version uint8) []byte {
	for i := range changes {
		change := &changes[i]
		if version >= version2 {
			dst = AppendUUIDs(dst, change.Directories)
		}
		if version < version3 {
			continue
		}
		dst = binary.AppendVarint(dst, int64(change.MinISR))
		dst = AppendWitnesses(AppendBrokers(dst, change.Eligible), change.Witnesses, change.Restarted)
		for _, brokers := range [...][]kafka.BrokerID{change.Replicas, change.Adding, change.Removing} {
			dst = AppendBrokers(dst, brokers)
		}
	}
	return dst
}

func readChangeDetails(c *Cursor, changes []PartitionChange, version uint8) {
	for i := range changes {
		change := &changes[i]
		if version >= version2 {
			change.Directories = c.UUIDs()
		}
		if version < version3 {
			continue
		}
		change.MinISR, change.Eligible = c.Int32(), c.Brokers()
		change.Witnesses, change.Restarted = c.Witnesses()
		change.Replicas, change.Adding, change.Removing = c.Brokers(), c.Brokers(), c.Brokers()
	}
}

// AppendWitnesses encodes witnesses and restarted as a single list of broker ids, in which a restarted witness appears
// twice.
func AppendWitnesses(dst []byte, witnesses, restarted []kafka.BrokerID) []byte {
	listed := slices.Clip(witnesses)
	for _, id := range restarted {
		if slices.Contains(witnesses, id) {
			listed = append(listed, id)
		}
	}
	return AppendBrokers(dst, listed)
}

// Witnesses reads the list that AppendWitnesses wrote.
func (c *Cursor) Witnesses() (witnesses, restarted []kafka.BrokerID) {
	seen := map[kafka.BrokerID]int{}
	for _, id := range c.Brokers() {
		seen[id]++
		switch seen[id] {
		case 1:
			witnesses = append(witnesses, id)
		case 2:
			restarted = append(restarted, id)
		}
	}
	return witnesses, restarted
}

func appendPartitionChanges(dst []byte, changes []PartitionChange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	for i := range changes {
		change := &changes[i]
		dst = AppendPartition(dst, change.Partition)
		dst = binary.AppendVarint(dst, int64(change.PartitionEpoch))
		dst = binary.AppendVarint(dst, int64(change.Leader))
		dst = binary.AppendVarint(dst, int64(change.LeaderEpoch))
		dst = AppendBrokers(dst, change.ISR)
	}
	return dst
}

func readPartitionChanges(c *Cursor) []PartitionChange {
	const minBytes = 16 + 5 // topic id, four numbers and an empty list
	return readList(c, minBytes, func(c *Cursor) PartitionChange {
		return PartitionChange{
			Partition: c.Partition(), PartitionEpoch: c.Int32(), Leader: c.Broker(), LeaderEpoch: c.LeaderEpoch(),
			ISR: c.Brokers(),
		}
	})
}
