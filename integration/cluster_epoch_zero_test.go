//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Unclean elections go back and forth, so that a replica has other records than the bucket at the same offsets. It
// discards them when it leads, also if the bucket's records are of leader epoch 0.
func TestALeaderGivesUpOtherRecordsThanTheBucketHas(t *testing.T) {
	for name, restarts := range map[string]bool{"of epoch 0": false, "of a later epoch": true} {
		t.Run(name, func(t *testing.T) {
			besideController(t, nil, func(c *cluster) {
				c.createOn([]int{1, 2}, "t", tiered(map[string]string{
					"unclean.leader.election.enable": "true", "local.retention.ms": "-2",
				}))
				leads := func(id int) {
					c.within(time.Minute, "the one that runs leads", func() bool { return c.leaderOf("t", 0) == id })
				}
				c.stop(2)
				if restarts {
					c.restart(1)
					leads(1)
				}
				refuse := objectstore.Refuse()
				c.breakBucket(&refuse)
				first := c.batches("t", 0, 0, 300)
				c.stop(1)
				c.begin(2)
				leads(2)
				c.batches("t", 0, 1000, 400)
				c.stop(2)
				c.breakBucket(nil)
				c.begin(1)
				leads(1)
				c.sleep(time.Minute)
				remote := c.offsetAt("t", 0, latestTiered) + 1
				c.stop(1)
				c.begin(2)
				leads(2)
				got := c.readTo("t", 0, 0, remote)
				if remote == 0 || string(got[0].Key) != string(first[0].Key) {
					t.Errorf("the bucket has %q at offset 0, and all below %d. The leader gives %q", first[0].Key, remote, got[0].Key)
				}
			})
		})
	}
}
