//go:build integration

package recovery

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// The metadata has one replication factor for a topic, so partition 0 gets a third replica as well.
func TestAQuorumRecoveryGivesUnevenPartitionsTheHighestReplicaCount(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(2)
		c.CreateOn([]int{4, 2}, "t", nil)
		testbed.Must(t, testbed.Try(c.Admin().UpdatePartitions(c.Ctx(), 2, "t")).OrFail(t).Error())
		c.MoveReplicas("t", 0, 4, 1)
		c.MoveReplicas("t", 1, 4, 2, 1)
		c.AwaitReplicas("t", 0, 4, 1)
		c.AwaitReplicas("t", 1, 4, 2, 1)
		c.Stop(2, 4)
		c.LoseTheVoter()
		c.Begin(2, 3)
		c.Sleep(10 * time.Minute)
		for _, partition := range c.TopicT().Partitions {
			testbed.ExpectEqual(t, "in-sync replicas", len(partition.ISR), 3)
		}
	})
}
