package metastore

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func (c *cluster) expectReason(id kafka.BrokerID, parts ...string) {
	c.t.Helper()
	reason := c.nodes[id].store.Waits()
	for _, part := range parts {
		if !strings.Contains(reason, part) {
			c.t.Errorf("node %d reports %q, without %q", id, reason, part)
		}
	}
}

func TestAQuorumWithoutALeaderNamesTheCause(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startVoters(1, 2, 3)
		c.start(7)
		c.same()
		c.crash(1)
		c.crash(2)
		c.wipe(1)
		c.wipe(2)
		c.start(1)
		time.Sleep(10 * time.Second)
		for _, id := range c.runningIDs() {
			c.expectReason(id, "node 2 at n2:9093 is not responding", "node 1 has lost its metadata", "start")
			if reason := c.nodes[id].store.Waits(); strings.Contains(reason, "--lost") {
				t.Errorf("node %d advises a recovery although node 2 may come back: %s", id, reason)
			}
		}
		c.start(2)
		time.Sleep(10 * time.Second)
		for _, id := range c.runningIDs() {
			c.expectReason(id, "node 1 has lost its metadata", "node 2 has lost its metadata", "firn cluster recover --lost 1,2")
		}
	})
}

func TestAVoterWithoutTheControllerRoleSaysSo(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startVoters(1, 2, 3)
		c.same()
		c.stop(3)
		c.start(3, func(options *Options) { options.Cluster.Voters = voterList(2) })
		time.Sleep(10 * time.Second)
		c.expectReason(3, "process.roles", "firn cluster remove-voter 3")
	})
}
