//go:build integration

package recovery

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// missLossyUndo has node 4 miss an undo that gives up the offsets [40, 100) of topic t, and the records that are then
// written. Group g had committed offset 100.
func missLossyUndo(c *testbed.Cluster, name string, knowsDeletion bool, written int) (sent []*kgo.Record) {
	c.Begin(2)
	c.CoordinatorOf("g")
	c.Within(time.Minute, "node 4 knows the offsets topic", func() bool {
		_, found := c.Inspect(4).Image().Topic(kafka.GroupMetadataTopic)
		return found
	})
	c.CreateOn([]int{2}, "t", testbed.Tiered(nil))
	c.ProduceBatches("t", 0, 0, 40)
	c.Sleep(10 * time.Second)
	failBucketOf(c, 2, objectstoretest.Refuse())
	c.ProduceBatches("t", 0, 40, 60)
	c.CommitOffsets("g", "t", 100)
	c.Sleep(10 * time.Second)
	if !knowsDeletion {
		c.Stop(4)
	}
	c.DeleteTopic("t")
	c.Sleep(10 * time.Second)
	if knowsDeletion {
		c.Stop(4)
	}
	c.Sleep(20 * time.Second)
	status, body := c.HTTP(1, http.MethodPost, view.PathUndoTopic+"/t", fmt.Sprintf(`{"as":%q,"accept_loss":true}`, name))
	testbed.ExpectEqual(c.T, body, status, http.StatusOK)
	c.Members[2].Bucket.SetRules()
	c.Sleep(20 * time.Second)
	if written > 0 {
		sent = c.ProduceBatches(name, 0, 1000, written)
	}
	c.Sleep(time.Minute)
	c.ExpectOffset("g", name, 40)
	if c.Failed() {
		c.T.FailNow()
	}
	end := c.OffsetAt(name, 0, testbed.Latest)
	c.Stop(2)
	c.Wipe(2)
	c.LoseTheVoter(2)
	c.Sleep(time.Minute)
	testbed.ExpectEqual(c.T, "log end offset", c.OffsetAt(name, 0, testbed.Latest), end)
	return sent
}

func committedBy(c *testbed.Cluster, group, topic string) int64 {
	c.Helper()
	offset, found := testbed.Try(c.Admin().FetchOffsets(c.Ctx(), group)).OrFail(c.T).Lookup(topic, 0)
	if !found {
		c.Fatalf("group %s has no offset in %s", group, topic)
	}
	return offset.At
}

// The surviving log of the offsets has 100.
//
// Quorum recovery and a missed firn undo topic --accept-loss: groups skip none of the records that were written and
// uploaded after it.
func TestMissedLossyUndoSkipsNoLaterRecord(t *testing.T) {
	for _, knows := range []bool{false, true} {
		t.Run(fmt.Sprint("knows=", knows), func(t *testing.T) {
			withOneOffsetsPartition(t, func(c *testbed.Cluster) {
				sent := missLossyUndo(c, "t", knows, 80)
				if at := committedBy(c, "g", "t"); at < 40 || at > sent[0].Offset {
					c.Errorf("the group is at offset %d, and the first new record at %d", at, sent[0].Offset)
				}
			})
		})
	}
}

// standInThreeTopics has group g at offset 100 of three topics. Of these, a recovery of node 4 keeps all records of
// kept, the first 40 of uploaded, and none of local.
func standInThreeTopics(c *testbed.Cluster) {
	c.CreateOn([]int{1, 4}, "kept", testbed.Tiered(nil))
	c.CreateOn([]int{1}, "uploaded", testbed.Tiered(nil))
	c.CreateOn([]int{1}, "local", map[string]string{"remote.storage.enable": "false"})
	for _, topic := range []string{"kept", "uploaded", "local"} {
		c.ProduceBatches(topic, 0, 0, 40)
		c.Sleep(10 * time.Second)
		if topic != "local" {
			c.Configure(1, topic, "remote.log.copy.disable=true", "local.retention.ms=-2")
		}
		c.ProduceBatches(topic, 0, 40, 60)
		c.CommitOffsets("g", topic, 100)
	}
	c.Sleep(10 * time.Second)
}

// Quorum recovery and committed offsets: those that only lost nodes had come from the last checkpoint. None stays
// beyond a partition that has no surviving replica.
func TestGroupsContinueWithinWhatARecoveryKeeps(t *testing.T) {
	for name, coordinator := range map[string]int32{"from the checkpoint": 1, "from the surviving log": 4} {
		t.Run(name, func(t *testing.T) {
			withOneOffsetsPartition(t, func(c *testbed.Cluster) {
				c.CoordinatorOf("g")
				c.MoveReplicas(kafka.GroupMetadataTopic, 0, coordinator)
				c.AwaitReplicas(kafka.GroupMetadataTopic, 0, coordinator)
				standInThreeTopics(c)
				c.Stop(4)
				c.LoseTheVoter()
				c.ExpectOffset("g", "kept", 100)
				c.ExpectOffset("g", "uploaded", 40)
				c.ExpectOffset("g", "local", 0)

				c.ProduceBatches("local", 0, 0, 20)
				c.CommitOffsets("g", "local", 20)
				c.Restart(4)
				c.ExpectOffset("g", "local", 20)
				c.ExpectOffset("g", "kept", 100)
			}, "offsets.topic.replication.factor=1")
		})
	}
}

func TestMissedLossyUndoUnderAnotherNameMovesOffsetsBackToTheEnd(t *testing.T) {
	for _, knows := range []bool{false, true} {
		t.Run(fmt.Sprint("knows=", knows), func(t *testing.T) {
			withOneOffsetsPartition(t, func(c *testbed.Cluster) {
				missLossyUndo(c, "old", knows, 0)
				c.ExpectOffset("g", "old", 40)
			})
		})
	}
}

// withOneOffsetsPartition is WithOneVoter with one partition of committed offsets, which every broker has.
func withOneOffsetsPartition(t *testing.T, body func(c *testbed.Cluster), more ...string) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=300000",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3",
	}
	testbed.InCluster(t, 1, 0, append(settings, more...), func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		body(c)
	})
}
