package controller

import (
	"strconv"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// InternalTopic is what the settings say of the replicas of a coordinator's topic.
type InternalTopic struct {
	Name              string
	ReplicationFactor int16
	MinInsyncReplicas int16 // 0 inherits the broker's
}

// minInsyncReplicas is the setting of a topic.
const minInsyncReplicas = "min.insync.replicas"

// RecallReplicas has topics of coordinators remember how many replicas they ought to have. Those that a single node has
// made do not, as it writes what the first release reads: they got one replica, and their minimum in sync was lowered
// to that. All other topics got what was asked for.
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
