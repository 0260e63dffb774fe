//go:build integration

package metastore

import (
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Voter change and power loss: a node that has applied the change keeps the new addresses.
func TestNewVotersElectALeaderAfterAPowerLoss(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.listening = voterList(5)
		c.settledVoters(3)
		for _, id := range []kafka.BrokerID{4, 5} {
			c.start(id)
			c.ready()
			if err := c.leader().store.AddVoter(t.Context(), id, host(id)+":9093", time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		c.voting(1, 2, 3, 4, 5)
		c.same("before")
		time.Sleep(10 * time.Minute)
		for _, id := range c.runningIDs() {
			c.crash(id)
		}
		c.start(3)
		c.start(4)
		c.start(5)
		c.ready()
		c.create(3, "after")
	})
}
