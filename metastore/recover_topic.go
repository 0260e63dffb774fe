package metastore

import (
	"fmt"
	"maps"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// UpdateTopic gives a known topic the settings and the partition count that it has in the bucket. It places new
// partitions on the brokers that are not lost. SetHistory adds their remote segments.
func (r *Recovery) UpdateTopic(found command.RestoredTopic, lost []kafka.BrokerID) ([]MovedPartition, error) {
	var placed []MovedPartition
	topic, known := r.image.TopicByID(found.ID)
	if !known {
		return nil, fmt.Errorf("topic %s: %w", found.ID, kafka.UnknownTopicID)
	}
	left := placementBrokers(r.image, lost)
	create := command.CreatePartitions{TopicID: topic.ID, Existing: int32(len(topic.Partitions))}
	for i := len(topic.Partitions); i < len(found.Partitions); i++ {
		if len(left) == 0 {
			return nil, fmt.Errorf("topic %s requires a broker: %w", topic.Name, kafka.InvalidReplicationFactor)
		}
		partition := placeInTurn(left, i)
		create.Partitions = append(create.Partitions, partition)
		placed = append(placed, MovedPartition{
			Topic: topic.Name, Partition: int32(i), Broker: partition.Replicas[0], Tiered: found.Partitions[i].Tiered,
		})
	}
	if len(placed) == 0 && maps.Equal(topic.Configs, found.Configs) {
		return nil, nil
	}
	return placed, r.change(func(t *transition) error {
		next := topic.WithConfigs(found.Configs)
		if wanted := topic.WantedReplicas(); len(placed) > 0 && wanted > 1 { // the controller adds the other replicas
			next.ReplicationFactor = int16(wanted)
		}
		if t.setTopic(next); len(placed) == 0 {
			return nil
		}
		return t.createPartitions(create)
	})
}

// RaiseEpochs gives the partitions of a known topic the leader epochs that they have in the bucket, where those are
// higher. The jump in Commit is not enough: a promotion that only the lost nodes had may have added as much.
func (r *Recovery) RaiseEpochs(found command.RestoredTopic) error {
	return r.change(func(t *transition) error {
		topic, known := t.image.TopicByID(found.ID)
		if !known {
			return fmt.Errorf("topic %s: %w", found.ID, kafka.UnknownTopicID)
		}
		var raised []int
		next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
			for i := range min(len(partitions), len(found.Partitions)) {
				if epoch := found.Partitions[i].LeaderEpoch; epoch > partitions[i].Epoch {
					image.Change(partitions, i).Epoch, raised = epoch, append(raised, i)
				}
			}
			return partitions
		})
		for _, i := range raised {
			t.setPartition(next, i)
		}
		t.image = t.image.WithTopic(next)
		return nil
	})
}

// placeInTurn spreads single replicas over brokers, and over the directories of each.
func placeInTurn(brokers []*image.Broker, turn int) command.NewPartition {
	broker := brokers[turn%len(brokers)]
	return command.NewPartition{
		Replicas:    []kafka.BrokerID{broker.ID},
		Directories: []kafka.UUID{broker.Directories[turn/len(brokers)%len(broker.Directories)]},
	}
}
