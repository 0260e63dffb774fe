//go:build integration

package integration

import (
	"testing"
)

// Kafka's controller.properties and broker.properties name one dedicated controller by its address.
func TestADedicatedControllerThatNamesOnlyItselfFormsACluster(t *testing.T) {
	for name, server := range map[string]string{"by its name": host(1), "as localhost": "localhost"} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 1, []string{"controller.quorum.voters="}, func(c *cluster) {
				c.member(1).settings = []string{
					"process.roles=controller", "listeners=CONTROLLER://:9093",
					"advertised.listeners=CONTROLLER://" + host(1) + ":9093",
					"controller.quorum.bootstrap.servers=" + server + ":9093",
				}
				for _, id := range []int{2, 3} {
					c.member(id).settings = []string{"controller.quorum.bootstrap.servers=" + host(1) + ":9093"}
				}
				c.start(1, 2, 3)
				c.ready(1, 2, 3)
				c.create(2, "before")
				c.stop(1)
				c.start(1)
				c.ready(1)
				c.create(3, "after")
			})
		})
	}
}
