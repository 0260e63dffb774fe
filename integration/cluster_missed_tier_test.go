//go:build integration

package integration

import (
	"testing"
	"time"
)

// Tiered storage is enabled while a follower is cut off. It reaches its leader again before it has the new metadata,
// and must not take the leader's local log start offset for the start of the log.
func TestAFollowerThatHearsLateOfTheTierKeepsTheLogStart(t *testing.T) {
	for name, late := range map[string]time.Duration{"all lines come back at once": 0, "the controller's line comes last": 40 * time.Second} {
		t.Run(name, func(t *testing.T) {
			besideController(t, nil, func(c *cluster) {
				c.createOn([]int{1, 3, 2}, "t", map[string]string{
					"remote.storage.enable": "false", "internal.segment.bytes": "20000", "retention.ms": "-1", "min.insync.replicas": "2",
				})
				sent := c.batches("t", 0, 0, 300)
				c.isolate(3)
				c.sleep(15 * time.Second)
				c.configure(1, "t", "remote.storage.enable=true", "local.retention.ms=1")
				sent = append(sent, c.batches("t", 0, 300, 600)...)
				c.sleep(30 * time.Second)
				if local := c.offsetAt("t", 0, earliestLocal); local <= 300 {
					t.Fatalf("the leader's local log begins at %d", local)
				}
				c.network.Heal(host(3), host(1))
				time.Sleep(late)
				c.heal()
				c.inSync("t")
				c.stop(1)
				c.within(time.Minute, "the follower leads", func() bool { return c.leaderOf("t", 0) == 3 })
				c.sleep(time.Minute)
				if start := c.offsetAt("t", 0, earliest); start != 0 {
					t.Fatalf("%d records were acknowledged with retention.ms=-1, and the log begins at %d", len(sent), start)
				}
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}
