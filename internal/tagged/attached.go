package tagged

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// Source identifies the origin of an attached topic, which a read replica serves from another cluster's bucket.
type Source struct {
	Cluster kafka.UUID
	Topic   string // the topic's name in the source cluster
}

// AddTo marks a topic in a Metadata response as attached.
func (s Source) AddTo(topic *kmsg.MetadataResponseTopic) {
	topic.UnknownTags.Set(tag, append(s.Cluster[:], s.Topic...))
}

// SourceIn returns the source of a topic, if it is attached.
func SourceIn(topic *kmsg.MetadataResponseTopic) (source Source, found bool) {
	value := kafka.Tagged(&topic.UnknownTags, tag)
	if len(value) < len(source.Cluster) {
		return source, false
	}
	source.Topic = string(value[copy(source.Cluster[:], value):])
	return source, true
}
