package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/command"
)

// beginAt starts the nodes of a new cluster at a feature level, and waits for them.
func (c *cluster) beginAt(level int16, ids ...int) {
	c.t.Helper()
	c.begin(ids...)
	c.raiseLevel(level)
}

// raiseLevel raises the feature level of a running cluster, and waits until all brokers use it.
func (c *cluster) raiseLevel(level int16) {
	c.t.Helper()
	c.sleep(2 * time.Second) // every node has reported the levels that it knows
	brokers := slices.DeleteFunc(c.running(), func(id int) bool {
		return slices.Contains(c.members[id].settings, "process.roles=controller")
	})
	c.updateLevel(brokers[0], level, featureUpgrade)
	c.sleep(time.Second)
	for _, id := range brokers {
		if got := c.level(id); got != level {
			c.t.Fatalf("node %d is at feature level %d, want %d", id, got, level)
		}
	}
}

func TestAClusterRunsAtEitherLevel(t *testing.T) {
	for _, level := range []int16{command.Level1, command.Level2} {
		inCluster(t, 1, 3, nil, func(c *cluster) {
			c.beginAt(level, 1, 2, 3)
			c.create(1, "events")
			c.restart(1, 2, 3)
			if got := c.level(2); got != level {
				t.Errorf("level %d after a restart, want %d", got, level)
			}
		})
	}
}
