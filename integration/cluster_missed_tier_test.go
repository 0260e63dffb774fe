//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// Tiered storage is enabled while a follower is cut off. It reaches its leader again before it has the new metadata,
// and must not take the leader's local log start offset for the start of the log.
func TestAFollowerThatHearsLateOfTheTierKeepsTheLogStart(t *testing.T) {
	for name, late := range map[string]time.Duration{"all lines come back at once": 0, "the controller's line comes last": 40 * time.Second} {
		t.Run(name, func(t *testing.T) {
			testbed.BesideController(t, nil, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 3, 2}, "t", map[string]string{
					"remote.storage.enable": "false", "internal.segment.bytes": "20000", "retention.ms": "-1", "min.insync.replicas": "2",
				})
				sent := c.ProduceBatches("t", 0, 0, 300)
				c.Isolate(3)
				c.Sleep(15 * time.Second)
				c.Configure(1, "t", "remote.storage.enable=true", "local.retention.ms=1")
				sent = append(sent, c.ProduceBatches("t", 0, 300, 600)...)
				c.Sleep(30 * time.Second)
				if local := c.OffsetAt("t", 0, testbed.EarliestLocal); local <= 300 {
					t.Fatalf("the leader's local log begins at %d", local)
				}
				c.Network.Heal(testbed.HostName(3), testbed.HostName(1))
				time.Sleep(late)
				c.Heal()
				c.AwaitInSync("t")
				c.Stop(1)
				c.Within(time.Minute, "the follower leads", func() bool { return c.LeaderOf("t", 0) == 3 })
				c.Sleep(time.Minute)
				if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
					t.Fatalf("%d records were acknowledged with retention.ms=-1, and the log begins at %d", len(sent), start)
				}
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}
