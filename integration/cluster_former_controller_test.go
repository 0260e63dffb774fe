//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// The former controller's image still names it as the controller, and has the replicas that the request asks for.
func TestAFormerControllerDoesNotAcknowledgeAReassignmentThatItIgnores(t *testing.T) {
	inSickCluster(t, 1, func(c *testbed.Cluster) {
		former := c.Controller()
		others := c.Others(former)
		first, second := int32(others[0]), int32(others[1])
		c.CreateOn(others, "t", nil)
		c.Sleep(time.Second)
		c.Member(former).Hung.Set(true, false)
		c.TryCreate(others[0], "new") // the image stops at the creation of a log
		c.Within(time.Minute, "another node is the controller", func() bool {
			return slices.Contains(others, int(c.Inspect(others[0]).Image().Controller))
		})
		c.Must(testbed.TryMoveReplicas(c.ClientOf(others[0]).SeedBrokers()[0], "t", 0, second, first))

		// The response may time out, because it waits for the image.
		err := testbed.TryMoveReplicas(c.ClientOf(former).SeedBrokers()[0], "t", 0, first, second)
		c.Sleep(time.Second)
		if got := c.Operator(others[0]).Describe("t").Partitions[0].Replicas; !slices.Equal(got, []int32{first, second}) {
			t.Errorf("the reassignment to [%d %d] returned %v, and the replicas are %v", first, second, err, got)
		}
	})
}
