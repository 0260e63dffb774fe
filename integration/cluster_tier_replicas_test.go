//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/objectstore"
)

// History 15: A has put an object, and B is elected before A's commit. B uploads the range, and A's object is collected.
func TestNoSecondCopyOfASegmentStays(t *testing.T) {
	settings := []string{"firn.tier.gc.grace.ms=1000", "firn.tier.upload.deadline.ms=30000", "firn.tier.reservation.ms=120000"}
	besideController(t, append(settings, fullSessions), func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		putting := c.holdUp(1, objectstore.KeyContains(".seg"), 2*time.Second)
		sent := c.batches("t", 0, 0, 200)
		putting()
		c.cut(1)
		c.sleep(3 * time.Second)
		first := c.segments()
		if len(first) != 1 {
			t.Fatalf("the first leader has put %v", first)
		}
		c.within(time.Minute, "the next leader has put the segment, too", func() bool { return len(c.segments()) > 1 })
		c.heal()
		sent = append(sent, c.batches("t", 0, 200, 400)...)
		c.within(30*time.Minute, "the first object is collected", func() bool { return !slices.Contains(c.segments(), first[0]) })
		if tier := shown[view.TierStatus](c, 4, view.PathTier).Partitions[0]; int(tier.Segments) != len(c.segments()) ||
			tier.LocalStart == 0 {
			t.Errorf("the bucket has %v for %+v", c.segments(), tier)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// History 18: C begins at the remote end. Before it has copied anything, A's local log begins later. C begins again at
// the new remote end.
func TestAFollowerBeginsAgainAtTheNewRemoteEnd(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 3, 2}, "t", tiered(nil))
		c.stop(3)
		sent := c.batches("t", 0, 0, 600)
		c.sleep(10 * time.Second)
		c.start(3)
		c.holdUp(3, objectstore.KeyContains(".seg"), 8*time.Second)() // for the producers and epochs at the remote end
		c.ready(3)
		const debugging = -2
		follower, remoteEnd := c.operator(3), c.offsetAt("t", 0, latestTiered)+1
		if end := follower.lookUp(debugging, latest).Offset; end != remoteEnd || end == 0 {
			t.Fatalf("the follower's log ends at %d, and the remote part at %d", end, remoteEnd)
		}
		sent = append(sent, c.batches("t", 0, 600, 600)...)
		c.inSync("t")
		if start := follower.lookUp(debugging, earliestLocal).Offset; start <= remoteEnd {
			t.Errorf("the follower's log still begins at %d", start)
		}
		c.expectSameLogs("t", 1)
		c.stop(1, 2)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// No segment of this topic ever fills, and only the leader rolls by firn.tier.roll.ms.
func TestLocalRetentionHoldsOnFollowersOfAQuietTopic(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=10000"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.ms": "30000",
		})
		sent := c.batches("t", 0, 0, 100)
		c.sleep(time.Minute)
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.sleep(20 * time.Second)
		const debugging = -2
		for id := 1; id <= 3; id++ {
			if start := c.operator(id).lookUp(debugging, earliestLocal).Offset; start != 100 {
				t.Errorf("the local log of broker %d starts at %d, and the records below 100 have expired", id, start)
			}
		}
		c.stop(1)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}
