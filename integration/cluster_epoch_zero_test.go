//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Unclean elections go back and forth, so that a replica has other records than the bucket at the same offsets. It
// discards them when it leads, also if the bucket's records are of leader epoch 0.
func TestALeaderGivesUpOtherRecordsThanTheBucketHas(t *testing.T) {
	for name, restarts := range map[string]bool{"of epoch 0": false, "of a later epoch": true} {
		t.Run(name, func(t *testing.T) {
			testbed.BesideController(t, nil, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{
					"unclean.leader.election.enable": "true", "local.retention.ms": "-2",
				}))
				leads := func(id int) {
					c.Within(time.Minute, "the one that runs leads", func() bool { return c.LeaderOf("t", 0) == id })
				}
				c.Stop(2)
				if restarts {
					c.Restart(1)
					leads(1)
				}
				refuse := objectstore.Refuse()
				c.BreakBucket(&refuse)
				first := c.ProduceBatches("t", 0, 0, 300)
				c.Stop(1)
				c.Begin(2)
				leads(2)
				c.ProduceBatches("t", 0, 1000, 400)
				c.Stop(2)
				c.BreakBucket(nil)
				c.Begin(1)
				leads(1)
				c.Sleep(time.Minute)
				remote := c.OffsetAt("t", 0, testbed.LatestTiered) + 1
				c.Stop(1)
				c.Begin(2)
				leads(2)
				got := c.ReadTo("t", 0, 0, remote)
				if remote == 0 || string(got[0].Key) != string(first[0].Key) {
					t.Errorf("the bucket has %q at offset 0, and all below %d. The leader gives %q", first[0].Key, remote, got[0].Key)
				}
			})
		})
	}
}
