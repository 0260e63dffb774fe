//go:build integration

package integration

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// The followers have not flushed yet, so their directories may lack even partition.metadata.
func TestANewTopicInOneRackSurvivesAPowerLoss(t *testing.T) {
	for _, loss := range []machine.Loss{machine.LoseAllUnsynced, machine.LoseSome} {
		for _, order := range [][]int{{2, 3, 1}, {1, 2, 3}} {
			t.Run(fmt.Sprint(loss, order), func(t *testing.T) {
				testbed.BesideController(t, []string{"broker.rack=one"}, func(c *testbed.Cluster) {
					c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
					sent := c.ProduceBatches("t", 0, 0, 20)
					c.Crash(loss, 1, 2, 3)
					for _, id := range order {
						c.Begin(id)
					}
					c.AwaitISR("t", 1, 2, 3)
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				})
			})
		}
	}
}
