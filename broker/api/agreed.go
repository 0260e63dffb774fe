package api

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// agreed returns the cluster-wide value of a setting, so that the result of a request does not depend on the node that
// handles it. If the cluster has no such value, it returns own, the value in this node's options.
func agreed[T bool | int16 | int32](h *Handlers, name string, own T) T {
	return settings.AgreedOr(h.options.Layers(h.options.Metadata.Image()), name, own)
}

func (h *Handlers) remoteStorageDefault() bool {
	return agreed(h, settings.RemoteStorageDefault, h.options.RemoteStorageDefault)
}

// defaultReplicas returns the cluster's default.replication.factor, and the number of brokers that can take replicas.
// That is at least 1, so that the placement explains why there are none. A broker that is being drained counts only if
// the factor is set, because a topic that nobody has asked to replicate must not undo a drain.
func (h *Handlers) defaultReplicas(img *image.Image) (wanted, possible int16) {
	layers, own := h.options.Layers(img), h.options.DefaultReplicationFactor
	wanted = settings.AgreedOr(layers, settings.DefaultReplicationFactor, own)
	var drained []kafka.BrokerID
	// A program that embeds firn may have changed the field instead of the setting.
	if own == 1 && layers.Defaults[settings.DefaultReplicationFactor] != "" {
		wanted, drained = settings.ClusterReplicas, img.Cordoned()
	}
	for _, broker := range img.Brokers {
		if !img.AllCordoned(broker) && !slices.Contains(drained, broker.ID) {
			possible++
		}
	}
	return wanted, max(possible, 1)
}

// internalTopic returns the cluster-wide settings for creating the named topic, __consumer_offsets or
// __transaction_state.
func (h *Handlers) internalTopic(img *image.Image, name string) InternalTopic {
	topic, layers, prefix := h.options.InternalTopics[name], h.options.Layers(img), "offsets.topic."
	if name == kafka.TransactionStateTopic {
		prefix = "transaction.state.log."
		topic.MinInsyncReplicas = settings.AgreedOr(layers, prefix+"min.isr", topic.MinInsyncReplicas)
	}
	topic.Partitions = settings.AgreedOr(layers, prefix+"num.partitions", topic.Partitions)
	topic.ReplicationFactor = settings.AgreedOr(layers, prefix+"replication.factor", topic.ReplicationFactor)
	return topic
}
