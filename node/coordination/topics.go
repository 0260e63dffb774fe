package coordination

import (
	"iter"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// topics adapts a metadata image to the consumer.Topics interface. A new value is created whenever topics, partitions,
// brokers or ACLs change.
type topics struct{ image *image.Image }

// Named implements consumer.Topics.
func (t *topics) Named(name string) (consumer.Topic, bool) { return topicOf(t.image.TopicInfo(name)) }

// WithID implements consumer.Topics.
func (t *topics) WithID(id kafka.TopicID) (consumer.Topic, bool) {
	return topicOf(t.image.TopicInfoByID(id))
}

// Names implements consumer.Topics.
func (t *topics) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for topic := range t.image.TopicInfos() {
			if !yield(topic.Name) {
				return
			}
		}
	}
}

func topicOf(topic image.TopicInfo, exists bool) (consumer.Topic, bool) {
	if !exists {
		return consumer.Topic{}, false
	}
	return consumer.Topic{ID: topic.ID, Name: topic.Name, Partitions: topic.PartitionCount}, true
}
