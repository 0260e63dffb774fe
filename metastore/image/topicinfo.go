package image

import (
	"iter"

	"github.com/firnlog/firn/internal/kafka"
)

// TopicInfo is a Topic without its partition list. It is cheap to look up, whereas the list of a large topic is rebuilt
// after a change. Code that runs for every change or request should use TopicInfo and single partitions.
type TopicInfo struct {
	ID                kafka.TopicID
	Name              string
	Internal          bool
	Configs           map[string]string
	PartitionCount    int32
	Origins           []kafka.UUID
	ReplicationFactor int16
	FirstEpoch        kafka.LeaderEpoch
	FormerNames       []string
	Source            kafka.UUID
	Link              *TopicLink
}

// TopicInfo returns the topic without its partition list.
func (t *Topic) TopicInfo() TopicInfo {
	return TopicInfo{
		ID: t.ID, Name: t.Name, Internal: t.Internal, Configs: t.Configs, PartitionCount: int32(len(t.Partitions)),
		Origins: t.Origins, ReplicationFactor: t.ReplicationFactor, FirstEpoch: t.FirstEpoch, FormerNames: t.FormerNames,
		Source: t.Source, Link: t.Link,
	}
}

// Has reports whether the topic has a partition of that number.
func (h TopicInfo) Has(partition int32) bool { return partition >= 0 && partition < h.PartitionCount }

// Origin returns this cluster's index in Origins, which it records in the manifest items of the objects it writes.
func (h TopicInfo) Origin() int { return max(len(h.Origins)-1, 0) }

// OriginID returns the id of the cluster at index origin in Origins. If there is no such entry, it returns own, the id
// of this cluster.
func (h TopicInfo) OriginID(own kafka.UUID, origin int) kafka.UUID {
	if origin < 0 || origin >= len(h.Origins) {
		return own
	}
	return h.Origins[origin]
}

// TopicInfo finds a topic by its name.
func (i *Image) TopicInfo(name string) (TopicInfo, bool) { return topicInfoOf(i.named(name)) }

// TopicInfoByID finds a topic by its id.
func (i *Image) TopicInfoByID(id kafka.TopicID) (TopicInfo, bool) { return topicInfoOf(i.withID(id)) }

func topicInfoOf(found *entry) (TopicInfo, bool) {
	if found == nil {
		return TopicInfo{}, false
	}
	return found.base.TopicInfo(), true
}

// TopicInfos yields all topics, in the order of Topics.
func (i *Image) TopicInfos() iter.Seq[TopicInfo] {
	return func(yield func(TopicInfo) bool) {
		i.byName.Root().Walk(func(_ []byte, value any) bool { return !yield(value.(*entry).base.TopicInfo()) })
	}
}
