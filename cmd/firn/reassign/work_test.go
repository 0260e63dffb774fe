package reassign

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
)

// A Metadata response can have a partition with an error and no replicas.
func TestAPlanSkipsAPartitionWithoutReplicas(t *testing.T) {
	empty, other := kafka.TopicPartition{Topic: "a"}, kafka.TopicPartition{Topic: "a", Partition: 1}
	survey := &Survey{
		Registered: []Broker{{ID: 1}, {ID: 2}},
		Partitions: []balance.Partition{
			{ID: empty, Leader: kafka.NoBroker},
			{ID: other, Leader: 2, Replicas: []kafka.BrokerID{1, 2}},
		},
	}
	open := func(Broker) balance.Role { return balance.Open }
	work, err := Plan(survey, Spec{Goal: balance.Goal{Even: true}, Roles: open})
	if err != nil {
		t.Fatal(err)
	}
	if len(work.moves) > 0 || !slices.Equal(work.elect, []kafka.TopicPartition{other}) {
		t.Errorf("moves %v, elections %v", work.moves, work.elect)
	}
}
