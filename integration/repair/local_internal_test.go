//go:build integration

package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// Coordinators must be able to load without the bucket, even if an operator has enabled tiered storage for their topic.
func TestLocalLogsOfATieredInternalTopicStayComplete(t *testing.T) {
	const offsets = "__consumer_offsets"
	for name, event := range map[string]func(c objectCluster, leader int, segment string){
		"a missing segment": func(c objectCluster, leader int, segment string) {
			c.Must(c.Member(leader).Disks.Files.Remove(segment))
			c.Equal("findings", (&onDisks{Cluster: c.Cluster}).scrub(), 1)
		},
		"local retention": func(c objectCluster, _ int, _ string) { c.Configure(4, offsets, "local.retention.ms=1") },
	} {
		t.Run(name, func(t *testing.T) {
			withObjects(t, func(c objectCluster, _ []*kgo.Record) {
				c.CommitOffsets("g", "t", 1)
				c.Configure(4, offsets, "remote.storage.enable=true", "firn.remote.roll.ms=1000")
				c.Sleep(20 * time.Second)
				topic, _ := c.Inspect(4).Image().Topic(offsets)
				id := kafka.TopicIDPartition{ID: topic.ID, Partition: 1} // that of group g
				partition := topic.Partitions[id.Partition]
				c.Equal("the commit is uploaded", partition.Tier.End > 0, true)
				leader := int(partition.Leader)
				event(c, leader, fmt.Sprintf("%s/%020d.log", c.FolderOf(leader, offsets, id.Partition), 0))
				c.Sleep(30 * time.Second)
				for _, broker := range partition.Replicas {
					replica, _ := c.Inspect(int(broker)).Replica(id)
					testbed.ExpectEqual(c.T, "the local log start offset", replica.LocalStart, 0)
				}
				c.ExpectHealth(4)
				c.ExpectOffset("g", "t", 1)
			})
		})
	}
}

// A lost file leaves records only in the bucket, and so did local retention up to release 0.5.
func TestLocalLogsOfATieredInternalTopicFallBackToTheBucket(t *testing.T) {
	const offsets, partition = "__consumer_offsets", 1 // that of group g
	testbed.InCluster(t, 1, 3, []string{"offsets.topic.replication.factor=1"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		for _, topic := range []string{"t", "u", "v"} {
			c.Create(1, topic)
		}
		c.CommitOffsets("g", "t", 1)
		c.Configure(1, offsets, "remote.storage.enable=true", "firn.remote.roll.ms=1000")
		c.Sleep(20 * time.Second)
		c.CommitOffsets("g", "u", 2)
		c.Sleep(20 * time.Second)

		leader := c.LeaderOf(offsets, partition)
		folder := c.FolderOf(leader, offsets, partition)
		c.Stop(leader)
		c.Must(c.Member(leader).Disks.Files.Remove(fmt.Sprintf("%s/%020d.log", folder, 0)))
		c.Begin(leader)
		next := c.Others(leader)[0]
		c.MoveReplicas(offsets, partition, int32(next))
		c.AwaitReplicas(offsets, partition, int32(next))
		topic, _ := c.Inspect(next).Image().Topic(offsets)
		replica, _ := c.Inspect(next).Replica(kafka.TopicIDPartition{ID: topic.ID, Partition: partition})
		c.Equal("the new leader lacks uploaded records", replica.LocalStart > 0, true)

		c.CommitOffsets("g", "v", 3)
		c.ExpectOffset("g", "t", 1)
		c.ExpectOffset("g", "u", 2)
		c.ExpectOffset("g", "v", 3)
	})
}
