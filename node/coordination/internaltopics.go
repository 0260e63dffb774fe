package coordination

import (
	"strconv"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/config"
)

// InternalTopics returns the definitions of the coordinators' topics by name. They are created on first use.
func InternalTopics(offsets, transactions config.InternalTopicConfig) map[string]api.InternalTopic {
	return map[string]api.InternalTopic{
		kafka.GroupMetadataTopic: internalTopic(offsets, map[string]string{
			"compression.type": "producer", // the coordinator compresses the batches itself
		}),
		kafka.TransactionStateTopic: internalTopic(transactions, map[string]string{
			"compression.type":               "uncompressed",
			"unclean.leader.election.enable": "false",
		}),
	}
}

// minSegmentBytes is the lowest valid segment.bytes of a topic. The broker settings for the internal topics' segment
// sizes accept lower values, which are raised to it.
const minSegmentBytes = 1 << 20

// internalTopic returns the definition of a coordinator's compacted topic. It adds cleanup.policy and segment.bytes to
// configs.
func internalTopic(c config.InternalTopicConfig, configs map[string]string) api.InternalTopic {
	configs["cleanup.policy"] = "compact"
	configs["segment.bytes"] = strconv.Itoa(max(int(c.SegmentBytes), minSegmentBytes))
	return api.InternalTopic{
		Partitions: c.Partitions, ReplicationFactor: c.ReplicationFactor, MinInsyncReplicas: c.MinInsyncReplicas,
		Configs: configs,
	}
}
