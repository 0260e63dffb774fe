//go:build integration

package integration

import (
	"testing"
	"time"
)

// The metadata has one replication factor for a topic, so partition 0 gets a third replica as well.
func TestAQuorumRecoveryGivesUnevenPartitionsTheHighestReplicaCount(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{4, 2}, "t", nil)
		must(t, try(c.admin().UpdatePartitions(c.context(), 2, "t")).orFail(t).Error())
		c.moveReplicas("t", 0, 4, 1)
		c.moveReplicas("t", 1, 4, 2, 1)
		c.awaitReplicas("t", 0, 4, 1)
		c.awaitReplicas("t", 1, 4, 2, 1)
		c.stop(2, 4)
		c.loseTheVoter()
		c.begin(2, 3)
		c.sleep(10 * time.Minute)
		for _, partition := range c.topicT().Partitions {
			expectEqual(t, "in-sync replicas", len(partition.ISR), 3)
		}
	})
}
