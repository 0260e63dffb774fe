//go:build integration

package backup

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

func TestOffsetsAreBackedUpAfterUploadsOfTheirTopicHaveOvertakenTheBackup(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b c")
		c.CommitOffsets("g", "t", 1)
		// Compaction would cause a new snapshot of the offsets.
		c.Configure(1, kafka.GroupMetadataTopic, "remote.storage.enable=true", "firn.remote.roll.ms=1000",
			"min.compaction.lag.ms=3600000")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		c.CommitOffsets("g", "t", 2)
		end := c.EndOf(kafka.GroupMetadataTopic, 1) // the partition of group g
		c.Within(3*time.Minute, "the commit is uploaded", func() bool {
			topic, _ := c.Inspect(1).Image().Topic(kafka.GroupMetadataTopic)
			return topic.Partitions[1].Tier != nil && topic.Partitions[1].Tier.End == end
		})
		onAllNodes(c)
		c.Sleep(time.Minute)
		c.CommitOffsets("g", "t", 3)
		c.Sleep(aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		c.ExpectOffset("g", "t", 3)
	})
}
