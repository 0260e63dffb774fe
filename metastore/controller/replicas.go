package controller

import (
	"strconv"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// InternalTopic holds the configured replication settings of an internal topic, such as __consumer_offsets.
type InternalTopic struct {
	Name              string
	ReplicationFactor int16
	MinInsyncReplicas int16 // 0 inherits the broker setting
}

const minInsyncReplicas = "min.insync.replicas"

// RecallReplicas returns commands that give internal topics their configured replication factor and
// min.insync.replicas, once a standalone node has become part of a cluster. A standalone node creates these topics with
// 1 for both, and does not store the intended factor. Other topics already have the replicas that were
// requested.
func RecallReplicas(img *image.Image, topics []InternalTopic) []command.Command {
	if img.Alone() {
		return nil
	}
	var due []command.Command
	for _, wanted := range topics {
		topic, found := img.Topic(wanted.Name)
		if !found || topic.ReplicationFactor != 0 {
			continue
		}
		lowered := strconv.Itoa(topic.WantedReplicas())
		minimum := strconv.Itoa(int(min(wanted.MinInsyncReplicas, wanted.ReplicationFactor)))
		if wanted.MinInsyncReplicas > 0 && topic.Configs[minInsyncReplicas] == lowered && minimum != lowered {
			due = append(due, command.AlterConfigs{
				Resource: command.ResourceTopic, Name: topic.Name,
				Ops: []command.ConfigOp{{Name: minInsyncReplicas, Value: &minimum}},
			})
		}
		due = append(due, command.WantReplicas{TopicID: topic.ID, ReplicationFactor: wanted.ReplicationFactor})
	}
	return due
}
