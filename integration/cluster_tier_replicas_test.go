//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// History 15: A has put an object, and B is elected before A's commit. B uploads the range, and A's object is collected.
func TestNoSecondCopyOfASegmentStays(t *testing.T) {
	settings := []string{"firn.tier.gc.grace.ms=1000", "firn.tier.upload.deadline.ms=30000", "firn.tier.reservation.ms=120000"}
	testbed.BesideController(t, append(settings, fullSessions), func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		putting := c.HoldUp(1, objectstore.KeyContains(".seg"), 2*time.Second)
		sent := c.ProduceBatches("t", 0, 0, 200)
		putting()
		c.Cut(1)
		c.Sleep(3 * time.Second)
		first := c.Segments()
		if len(first) != 1 {
			t.Fatalf("the first leader has put %v", first)
		}
		c.Within(time.Minute, "the next leader has put the segment, too", func() bool { return len(c.Segments()) > 1 })
		c.Heal()
		sent = append(sent, c.ProduceBatches("t", 0, 200, 400)...)
		c.Within(30*time.Minute, "the first object is collected", func() bool { return !slices.Contains(c.Segments(), first[0]) })
		if tier := testbed.GetJSON[view.TierStatus](c, 4, view.PathTier).Partitions[0]; int(tier.Segments) != len(c.Segments()) ||
			tier.LocalStart == 0 {
			t.Errorf("the bucket has %v for %+v", c.Segments(), tier)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// History 18: C begins at the remote end. Before it has copied anything, A's local log begins later. C begins again at
// the new remote end.
func TestAFollowerBeginsAgainAtTheNewRemoteEnd(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 3, 2}, "t", testbed.Tiered(nil))
		c.Stop(3)
		sent := c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(10 * time.Second)
		c.Start(3)
		c.HoldUp(3, objectstore.KeyContains(".seg"), 8*time.Second)() // for the producers and epochs at the remote end
		c.Ready(3)
		const debugging = -2
		follower, remoteEnd := c.Operator(3), c.OffsetAt("t", 0, testbed.LatestTiered)+1
		if end := lookUp(follower, debugging, testbed.Latest).Offset; end != remoteEnd || end == 0 {
			t.Fatalf("the follower's log ends at %d, and the remote part at %d", end, remoteEnd)
		}
		sent = append(sent, c.ProduceBatches("t", 0, 600, 600)...)
		c.AwaitInSync("t")
		if start := lookUp(follower, debugging, testbed.EarliestLocal).Offset; start <= remoteEnd {
			t.Errorf("the follower's log still begins at %d", start)
		}
		expectSameLogs(c, "t", 1)
		c.Stop(1, 2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// No segment of this topic ever fills, and only the leader rolls by firn.tier.roll.ms.
func TestLocalRetentionHoldsOnFollowersOfAQuietTopic(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=10000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.ms": "30000",
		})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(time.Minute)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Sleep(20 * time.Second)
		const debugging = -2
		for id := 1; id <= 3; id++ {
			if start := lookUp(c.Operator(id), debugging, testbed.EarliestLocal).Offset; start != 100 {
				t.Errorf("the local log of broker %d starts at %d, and the records below 100 have expired", id, start)
			}
		}
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}
