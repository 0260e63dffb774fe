package api

import (
	"fmt"
	"maps"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// LinkedTopics plans topic changes for links, with the same validation and defaults as for client requests. The caller
// commits them.
type LinkedTopics struct{ Handlers *Handlers }

// New plans a topic. Its target replication factor is the larger of default.replication.factor and min(replicas, usable
// brokers). If that exceeds the number of usable brokers, the topic starts with fewer replicas and records the target.
// next is img with the topic added, for planning further topics.
func (l LinkedTopics) New(img *image.Image, name string, configs map[string]string, partitions int32, replicas int) (
	topic command.NewTopic, next *image.Image, err error,
) {
	h := l.Handlers
	topic = command.NewTopic{ID: kafka.NewUUID(), Name: name, Configs: map[string]string{}}
	maps.Copy(topic.Configs, configs)
	if err := h.checkTopicChange(img, nil, topic.Configs); err != nil {
		return topic, img, err
	}
	h.tierNewTopic(img, topic.Configs)
	wanted, possible := h.defaultReplicas(img)
	wanted = max(wanted, int16(min(replicas, int(possible))))
	if wanted > possible {
		topic.ReplicationFactor, wanted = wanted, possible
	}
	if topic.Partitions, err = h.options.Placement.Place(img, 0, partitions, wanted); err != nil {
		return topic, img, err
	}
	return topic, withNewTopic(img, &topic), nil
}

// Check validates a change of a topic's config overrides from before to after.
func (l LinkedTopics) Check(img *image.Image, before, after map[string]string) error {
	return l.Handlers.checkTopicChange(img, before, after)
}

// Deletion plans the deletion of a topic.
func (l LinkedTopics) Deletion(img *image.Image, topic *image.Topic) (command.DeleteTopic, error) {
	if h := l.Handlers; !agreed(h, "delete.topic.enable", h.options.DeleteTopicEnable) {
		return command.DeleteTopic{}, fmt.Errorf("topic deletion is disabled (delete.topic.enable=false): %w",
			kafka.PolicyViolation)
	}
	return l.Handlers.planDeletion(img, topic)
}
