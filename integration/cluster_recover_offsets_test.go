//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// missLossyUndo has node 4 miss an undo that gives up the offsets [40, 100) of topic t, and the records that are then
// written. Group g had committed offset 100.
func (c *cluster) missLossyUndo(name string, knowsDeletion bool, written int) (sent []*kgo.Record) {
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
		sent = c.batches(name, 0, 1000, written)
	}
	c.sleep(time.Minute)
	c.expectOffset("g", name, 40)
	if c.t.Failed() {
		c.t.FailNow()
	}
	end := c.offsetAt(name, 0, latest)
	c.stop(2)
	c.wipe(2)
	c.loseTheVoter(2)
	c.sleep(time.Minute)
	expectEqual(c.t, "log end offset", c.offsetAt(name, 0, latest), end)
	return sent
}

func (c *cluster) committedBy(group, topic string) int64 {
	c.t.Helper()
	offset, found := try(c.admin().FetchOffsets(c.context(), group)).orFail(c.t).Lookup(topic, 0)
	if !found {
		c.t.Fatalf("group %s has no offset in %s", group, topic)
	}
	return offset.At
}

// The surviving log of the offsets has 100. Below level 9, the records from 40 on are new ones.
func TestMissedLossyUndoSkipsNoLaterRecord(t *testing.T) {
	for _, level := range []int{8, 9} {
		for _, knows := range []bool{false, true} {
			t.Run(fmt.Sprintf("level=%d,knows=%t", level, knows), func(t *testing.T) {
				withOneOffsetsPartition(t, func(c *cluster) {
					sent := c.missLossyUndo("t", knows, 80)
					if at := c.committedBy("g", "t"); at < 40 || at > sent[0].Offset {
						c.t.Errorf("the group is at offset %d, and the first new record at %d", at, sent[0].Offset)
					}
				}, fmt.Sprint("firn.initial.version=", level))
			})
		}
	}
}

// standInThreeTopics has group g at offset 100 of three topics. Of these, a recovery of node 4 keeps all records of
// kept, the first 40 of uploaded, and none of local.
func (c *cluster) standInThreeTopics() {
	c.createOn([]int{1, 4}, "kept", tiered(nil))
	c.createOn([]int{1}, "uploaded", tiered(nil))
	c.createOn([]int{1}, "local", map[string]string{"remote.storage.enable": "false"})
	for _, topic := range []string{"kept", "uploaded", "local"} {
		c.batches(topic, 0, 0, 40)
		if c.sleep(10 * time.Second); topic != "local" {
			c.configure(1, topic, "remote.log.copy.disable=true", "local.retention.ms=-2")
		}
		c.batches(topic, 0, 40, 60)
		c.standsAt("g", topic, 100)
	}
	c.sleep(10 * time.Second)
}

func TestGroupsContinueWithinWhatARecoveryKeeps(t *testing.T) {
	for name, coordinator := range map[string]int32{"from the checkpoint": 1, "from the surviving log": 4} {
		t.Run(name, func(t *testing.T) {
			withOneOffsetsPartition(t, func(c *cluster) {
				c.coordinatorOf("g")
				c.moveReplicas(kafka.GroupMetadataTopic, 0, coordinator)
				c.awaitReplicas(kafka.GroupMetadataTopic, 0, coordinator)
				c.standInThreeTopics()
				c.stop(4)
				c.loseTheVoter()
				c.expectOffset("g", "kept", 100)
				c.expectOffset("g", "uploaded", 40)
				c.expectOffset("g", "local", 0)

				c.batches("local", 0, 0, 20)
				c.standsAt("g", "local", 20)
				c.restart(4)
				c.expectOffset("g", "local", 20)
				c.expectOffset("g", "kept", 100)
			}, "offsets.topic.replication.factor=1")
		})
	}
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
func withOneOffsetsPartition(t *testing.T, body func(c *cluster), more ...string) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=300000",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3",
	}
	inCluster(t, 1, 0, append(settings, more...), func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		body(c)
	})
}
