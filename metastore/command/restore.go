package command

import (
	"encoding/binary"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// RestoreTopics creates topics whose remote segments are already in the bucket. Each topic succeeds or fails
// independently, and the result is a []TopicResult in the order of Topics.
//
// A topic with many partitions may be split across commands. The entry with First 0 creates the topic, and is rejected
// if its name or id is in use. Each later entry adds partitions, and requires the topic to have exactly First
// partitions.
type RestoreTopics struct {
	Topics []RestoredTopic
}

// RestoredTopic is one topic of RestoreTopics.
type RestoredTopic struct {
	ID         kafka.TopicID // the original id, which never changes
	Name       string
	Internal   bool
	Configs    map[string]string
	Origins    []kafka.UUID // the clusters that wrote the topic's objects, followed by this cluster
	First      int32        // partition number of Partitions[0]
	Partitions []RestoredPartition
	// ReplicationFactor is the target replica count, as in NewTopic. It is ignored unless First is 0.
	ReplicationFactor int16
}

// RestoredPartition is a partition of a RestoredTopic, with its replicas, tier state and manifest.
type RestoredPartition struct {
	Replicas    []kafka.BrokerID // the first one leads
	Directories []kafka.UUID
	LeaderEpoch kafka.LeaderEpoch // higher than the leader epoch of any of its objects
	Tiered      bool              // if false, tiering has not started and the tier fields are unset
	Start       int64
	End         int64
	Version     int64
	Bytes       int64 // size of the live segments; Items may also list segments below Start
	Segments    int64
	// Items is the manifest. An empty partition may list removed segments, which become garbage.
	Items []Item
	Undo  Undo // the hidden record ranges, with times relative to the restore
	// The lowest offset for a new record; it starts tiering even if Tiered is false.
	Ceiling int64
}

// Type is TypeRestoreTopics.
func (RestoreTopics) Type() Type { return TypeRestoreTopics }

// minRestoredTopicBytes is the minimum encoded size of a RestoredTopic: the id, an empty name, a flag, a number and
// three empty lists.
const minRestoredTopicBytes = 16 + 1 + 1 + 1 + 1 + 1 + 1

func (c RestoreTopics) hasPartition(matches func(RestoredPartition) bool) bool {
	return slices.ContainsFunc(c.Topics, func(topic RestoredTopic) bool {
		return slices.ContainsFunc(topic.Partitions, matches)
	})
}

// bodyVersion returns the lowest version that can encode c. Version 2 adds ReplicationFactor, version 3 Undo, and
// version 4 Ceiling.
func (c RestoreTopics) bodyVersion() uint8 {
	if c.hasPartition(func(p RestoredPartition) bool { return p.Ceiling != 0 }) {
		return version4
	}
	if c.hasPartition(func(p RestoredPartition) bool { return p.Undo != Undo{} }) {
		return version3
	}
	if slices.ContainsFunc(c.Topics, func(topic RestoredTopic) bool { return topic.ReplicationFactor != 0 }) {
		return version2
	}
	return version1
}

func (c RestoreTopics) appendBody(dst []byte) []byte {
	version := c.bodyVersion()
	dst = binary.AppendUvarint(dst, uint64(len(c.Topics)))
	for i := range c.Topics {
		topic := &c.Topics[i]
		dst = append(dst, topic.ID[:]...)
		dst = AppendString(dst, topic.Name)
		dst = AppendBool(dst, topic.Internal)
		dst = AppendConfigs(dst, topic.Configs)
		dst = AppendUUIDs(dst, topic.Origins)
		dst = binary.AppendVarint(dst, int64(topic.First))
		dst = binary.AppendUvarint(dst, uint64(len(topic.Partitions)))
		for j := range topic.Partitions {
			dst = appendRestoredPartition(dst, &topic.Partitions[j])
			if version > version2 {
				dst = AppendUndo(dst, topic.Partitions[j].Undo)
			}
			if version > version3 {
				dst = binary.AppendVarint(dst, topic.Partitions[j].Ceiling)
			}
		}
		if version > version1 {
			dst = binary.AppendVarint(dst, int64(topic.ReplicationFactor))
		}
	}
	return dst
}

func readRestoreTopics(c *Cursor, version uint8) Command {
	const minPartitionBytes = 2 + 1 + 1 // two empty lists, an epoch and a flag
	return RestoreTopics{Topics: readList(c, minRestoredTopicBytes, func(c *Cursor) RestoredTopic {
		topic := RestoredTopic{
			ID:       c.UUID(),
			Name:     c.String(),
			Internal: c.Bool(),
			Configs:  c.Configs(),
			Origins:  c.UUIDs(),
			First:    c.Int32(),
			Partitions: readList(c, minPartitionBytes, func(c *Cursor) RestoredPartition {
				p := readRestoredPartition(c)
				if version > version2 {
					p.Undo = c.Undo()
				}
				if version > version3 {
					p.Ceiling = c.Int64()
				}
				return p
			}),
		}
		if version > version1 {
			topic.ReplicationFactor = c.Int16()
		}
		return topic
	})}
}

func appendRestoredPartition(dst []byte, p *RestoredPartition) []byte {
	dst = AppendBrokers(dst, p.Replicas)
	dst = AppendUUIDs(dst, p.Directories)
	dst = binary.AppendVarint(dst, int64(p.LeaderEpoch))
	dst = AppendBool(dst, p.Tiered)
	if !p.Tiered {
		return dst
	}
	for _, number := range []int64{p.Start, p.End, p.Version, p.Bytes, p.Segments} {
		dst = binary.AppendVarint(dst, number)
	}
	return AppendItems(dst, p.Items)
}

func readRestoredPartition(c *Cursor) RestoredPartition {
	p := RestoredPartition{Replicas: c.Brokers(), Directories: c.UUIDs(), LeaderEpoch: c.LeaderEpoch(), Tiered: c.Bool()}
	if p.Tiered {
		p.Start, p.End, p.Version, p.Bytes, p.Segments = c.Int64(), c.Int64(), c.Int64(), c.Int64(), c.Int64()
		p.Items = c.Items()
	}
	return p
}

// SetNextProducerID raises the next producer id to AtLeast, for example so that a restored cluster does not reuse its
// predecessor's ids. The result is the new next producer id, an int64.
type SetNextProducerID struct {
	AtLeast int64
}

// Type is TypeSetNextProducerID.
func (SetNextProducerID) Type() Type { return TypeSetNextProducerID }

func (c SetNextProducerID) appendBody(dst []byte) []byte { return binary.AppendVarint(dst, c.AtLeast) }
