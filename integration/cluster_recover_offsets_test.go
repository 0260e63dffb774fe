//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// missLossyUndo has node 4 miss an undo that gives up the offsets [40, 100) of topic t, and the records that are then
// written. Group g had committed offset 100.
func (c *cluster) missLossyUndo(name string, knowsDeletion bool, written int) {
	c.begin(2)
	c.coordinatorOf("g")
	c.within(time.Minute, "node 4 knows the offsets topic", func() bool {
		_, found := c.inspect(4).Image().Topic(kafka.GroupMetadataTopic)
		return found
	})
	c.createOn([]int{2}, "t", tiered(nil))
	c.batches("t", 0, 0, 40)
	c.sleep(10 * time.Second)
	c.failBucketOf(2, objectstore.Refuse())
	c.batches("t", 0, 40, 60)
	c.standsAt("g", "t", 100)
	c.sleep(10 * time.Second)
	if !knowsDeletion {
		c.stop(4)
	}
	c.deleteTopic("t")
	c.sleep(10 * time.Second)
	if knowsDeletion {
		c.stop(4)
	}
	c.sleep(20 * time.Second)
	status, body := c.send(1, http.MethodPost, view.PathUndoTopic+"/t", fmt.Sprintf(`{"as":%q,"accept_loss":true}`, name))
	expectEqual(c.t, body, status, http.StatusOK)
	c.members[2].bucket.SetRules()
	c.sleep(20 * time.Second)
	if written > 0 {
		c.batches(name, 0, 1000, written)
	}
	c.sleep(time.Minute)
	c.expectOffset("g", name, 40)
	if c.t.Failed() {
		c.t.FailNow()
	}
	c.stop(2)
	c.wipe(2)
	c.loseTheVoter(2)
	c.sleep(time.Minute)
	expectEqual(c.t, "log end offset", c.offsetAt(name, 0, latest), int64(40+written))
}

func TestMissedLossyUndoUnderAnotherNameMovesOffsetsBackToTheEnd(t *testing.T) {
	for _, knows := range []bool{false, true} {
		t.Run(fmt.Sprint("knows=", knows), func(t *testing.T) {
			withOneOffsetsPartition(t, func(c *cluster) {
				c.missLossyUndo("old", knows, 0)
				c.expectOffset("g", "old", 40)
			})
		})
	}
}

// withOneOffsetsPartition is withOneVoter with one partition of committed offsets, which every broker has.
func withOneOffsetsPartition(t *testing.T, body func(c *cluster)) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=300000",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3",
	}
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		body(c)
	})
}
