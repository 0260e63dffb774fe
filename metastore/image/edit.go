package image

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// With returns a shallow copy of the image, modified by change. Use WithBroker to replace a broker.
func (i *Image) With(change func(next *Image)) *Image {
	next := *i
	change(&next)
	return &next
}

// WithTopic returns an image that contains topic, in place of any topic with the same id, which must have the same
// name. The caller must not modify topic afterwards.
func (i *Image) WithTopic(topic *Topic) *Image { return i.WithTopics(topic) }

// WithTopics is like WithTopic for several distinct topics. It is cheaper than repeated calls to WithTopic.
func (i *Image) WithTopics(topics ...*Topic) *Image {
	entries, moved := make([]*entry, len(topics)), shifts{}
	for at, topic := range topics {
		entries[at] = &entry{base: topic}
		moved.replaceAll(i.withID(topic.ID), topic.Partitions)
	}
	return i.withEntries(moved, entries...)
}

// WithChanged returns an image in which existing partitions of a topic are replaced, by partition number. Its amortized
// cost stays small even for a topic with many partitions. The image retains the partitions, but not the map.
func (i *Image) WithChanged(id kafka.TopicID, changed map[int32]*Partition) *Image {
	before, moved := i.withID(id), shifts{}
	for number, partition := range changed {
		old, _ := before.partition(number)
		moved.replace(old, partition)
	}
	return i.withEntries(moved, before.with(changed))
}

func (i *Image) withEntries(moved shifts, entries ...*entry) *Image {
	byName, byID := i.byName.Txn(), i.byID.Txn()
	for _, one := range entries {
		id := one.base.ID // copy the id: a key that pointed into the topic would keep the topic in memory
		byName.Insert(appendNormalised(nil, one.base.Name), one)
		byID.Insert(id[:], one)
	}
	next := *i
	next.byName, next.byID = byName.Commit(), byID.Commit()
	next.shift(moved)
	return &next
}

// WithoutTopic removes a topic.
func (i *Image) WithoutTopic(topic *Topic) *Image {
	next, moved := *i, shifts{}
	moved.replaceAll(i.withID(topic.ID), nil)
	next.shift(moved)
	next.byName, _, _ = i.byName.Delete(appendNormalised(nil, topic.Name))
	next.byID, _, _ = i.byID.Delete(topic.ID[:])
	return &next
}

// WithBroker returns an image that contains broker, in place of any broker with the same id.
func (i *Image) WithBroker(broker *Broker) *Image {
	next := *i
	at, found := slices.BinarySearchFunc(i.Brokers, broker.ID, compareBroker)
	next.Brokers = slices.Clone(i.Brokers)
	if found {
		next.Brokers[at] = broker
	} else {
		next.Brokers = slices.Insert(next.Brokers, at, broker)
	}
	return &next
}

// WithoutBroker removes a broker.
func (i *Image) WithoutBroker(id kafka.BrokerID) *Image {
	next := *i
	next.Brokers = slices.DeleteFunc(slices.Clone(i.Brokers), func(b *Broker) bool { return b.ID == id })
	return &next
}

// WithFeatureLevel finalizes a level of a feature. Level 0 removes it.
func (i *Image) WithFeatureLevel(name string, level int16) *Image {
	next := *i
	next.features = maps.Clone(i.features)
	if next.features == nil {
		next.features = map[string]int16{}
	}
	next.features[name] = level
	if level == 0 {
		delete(next.features, name)
	}
	return &next
}

// WithBrokerConfig returns an image with new dynamic settings for one broker or, if name is "", new cluster-wide
// defaults. An empty map removes the settings.
func (i *Image) WithBrokerConfig(name string, configs map[string]string) *Image {
	next := *i
	next.brokerConfigs = withConfigs(i.brokerConfigs, name, configs)
	return &next
}

// WithGroupConfig replaces the settings of a group. An empty map removes them.
func (i *Image) WithGroupConfig(group string, configs map[string]string) *Image {
	next := *i
	next.groupConfigs = withConfigs(i.groupConfigs, group, configs)
	return &next
}

func withConfigs(all map[string]map[string]string, name string, configs map[string]string,
) map[string]map[string]string {
	next := maps.Clone(all)
	if next == nil {
		next = make(map[string]map[string]string)
	}
	next[name] = configs
	if len(configs) == 0 {
		delete(next, name)
	}
	return next
}

// NewPartitions returns count zero-valued partitions.
func NewPartitions(count int) []*Partition {
	partitions := make([]*Partition, count)
	for i := range partitions {
		partitions[i] = &Partition{}
	}
	return partitions
}

// WithPartitions returns a copy of the topic with its own partition list, which change may append to. The partitions
// are still shared, so change must call Change before it modifies one.
func (t *Topic) WithPartitions(change func(partitions []*Partition) []*Partition) *Topic {
	next := *t
	next.Partitions = change(slices.Clone(t.Partitions))
	return &next
}

// Change replaces a partition with a shallow copy and returns the copy. Its slices and pointers are still shared:
// replace them instead of modifying their contents.
func Change(partitions []*Partition, index int) *Partition {
	changed := *partitions[index]
	partitions[index] = &changed
	return &changed
}

// WithConfigs returns a copy of the topic with its settings replaced by configs. The map is not cloned, so the caller
// must not modify it afterwards.
func (t *Topic) WithConfigs(configs map[string]string) *Topic {
	next := *t
	next.Configs = configs
	return &next
}

// WithTier returns an image with a new tier state for a partition, or the same image if the partition is unknown.
func (i *Image) WithTier(tp kafka.TopicIDPartition, tier *TierState) *Image {
	before, found := i.PartitionByID(tp)
	if !found {
		return i
	}
	changed := *before
	changed.Tier = tier
	return i.WithChanged(tp.ID, map[int32]*Partition{tp.Partition: &changed})
}
