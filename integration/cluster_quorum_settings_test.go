//go:build integration

package integration

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

// Kafka's controller.properties and broker.properties name one dedicated controller by its address.
func TestADedicatedControllerThatNamesOnlyItselfFormsACluster(t *testing.T) {
	for name, server := range map[string]string{"by its name": testbed.HostName(1), "as localhost": "localhost"} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, []string{"controller.quorum.voters="}, func(c *testbed.Cluster) {
				c.Member(1).Settings = []string{
					"process.roles=controller", "listeners=CONTROLLER://:9093",
					"advertised.listeners=CONTROLLER://" + testbed.HostName(1) + ":9093",
					"controller.quorum.bootstrap.servers=" + server + ":9093",
				}
				for _, id := range []int{2, 3} {
					c.Member(id).Settings = []string{"controller.quorum.bootstrap.servers=" + testbed.HostName(1) + ":9093"}
				}
				c.Start(1, 2, 3)
				c.Ready(1, 2, 3)
				c.Create(2, "before")
				c.Stop(1)
				c.Start(1)
				c.Ready(1)
				c.Create(3, "after")
			})
		})
	}
}
