package restore

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// erasuresOf returns the erasures of some topics of a checkpoint.
func erasuresOf(read *checkpoint.Checkpoint, topics []checkpoint.Topic) []*image.Erasure {
	return slices.DeleteFunc(slices.Clone(read.Erasures), func(e *image.Erasure) bool {
		return !slices.ContainsFunc(topics, func(topic checkpoint.Topic) bool { return topic.ID == e.TopicID })
	})
}

// Abandons reports whether a topic that the checkpoint has was left out of the recovered metadata. Its erasure must be
// left out too: it would take the topic for dropped, and delete whole objects.
func (c *Continued) Abandons(recovered *image.Image, id kafka.TopicID) bool {
	return !recovered.Retains(id) && slices.ContainsFunc(c.Added, func(topic Topic) bool { return topic.ID == id })
}
