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

// Coordinators load their state only from the local log, even if an operator has enabled tiered storage for it.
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
