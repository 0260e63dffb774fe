package registration

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// All replicas of a partition come back, and none can prove that it has all that it had. The one that has
// most leads.
func TestAfterAPowerCutOfAllTheLongestLogLeads(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.brokers(1, "1, 2, 3")
		var replicas []kafka.BrokerID
		var directories []kafka.UUID
		for id := kafka.BrokerID(1); id <= 3; id++ {
			replicas, directories = append(replicas, id), append(directories, c.nodes[id].directory)
		}
		must(c.nodes[1].store.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{{
			ID: kafka.UUID{9}, Name: "t", Partitions: []command.NewPartition{{Replicas: replicas, Directories: directories}},
		}}}))
		for _, n := range c.nodes {
			n.stop()
		}
		c.startEach(1, 2, 3)
		begun := time.Now()
		for {
			partition, _ := c.nodes[1].store.Image().Partition(kafka.TopicPartition{Topic: "t"})
			if partition.Leader == 3 && partition.Epoch > 0 && slices.Equal(partition.ISR, []kafka.BrokerID{3}) {
				break
			}
			if time.Since(begun) > 30*time.Second {
				t.Fatalf("the partition is %+v", *partition)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}
