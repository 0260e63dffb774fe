//go:build integration

package undo

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/restore"
)

// Deleted topic and restore, archived objects: the restore succeeds, and the topic can still be brought back.
func TestTheArchivedObjectsOfADeletedTopicDoNotStopARestore(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "old", testbed.Tiered(map[string]string{"firn.remote.delete": "false"}))
		sent := c.ProduceBatches("old", 0, 0, 300)
		archived := testbed.ArchivedBelow(c.Bucket, c.PrefixOf("old"))
		c.DeleteTopic("old")
		c.Sleep(time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		c.Wipe(1, 2, 3, 4)

		plan := testbed.Try(restore.MakePlan(c.Ctx(), restore.Options{Bucket: archived})).OrFail(t)
		if len(plan.Deleted) != 1 || plan.Deleted[0].Topic.Partitions[0].End != 300 {
			t.Fatalf("the plan has the deleted topics %+v", plan.Deleted)
		}
		c.Restore(4, firn.RestoreOptions{})
		c.Begin(1, 2, 3, 4)
		c.UndoTopic("old", "")
		expectWholeAgain(c, "old", sent)
	})
}

// Hidden records, packed objects and firn restore --topic: the records stay hidden, and an undo brings them back.
func TestATopicIsRestoredIntoANodeWithItsHiddenRecords(t *testing.T) {
	for _, pack := range []string{"false", "true"} {
		t.Run("packed: "+pack, func(t *testing.T) {
			testbed.WithHistory(t, []string{"firn.remote.pack=" + pack}, func(c *testbed.Cluster, sent []*kgo.Record) {
				testbed.Must(t, c.DeleteBelow(150))
				c.Sleep(10 * time.Second)
				lost := c.ClusterID()
				c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
				c.Wipe(1, 2, 3, 4)
				c.Member(4).Settings = append(c.Member(4).Settings, "firn.tier.other.clusters="+lost.Hex())
				c.Begin(4)
				c.Stop(4)
				c.Restore(4, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}})
				c.Begin(4)
				if start := c.OffsetAt("t", 0, testbed.Earliest); start != 150 {
					t.Errorf("the log starts at offset %d, want 150", start)
				}
				testbed.Try(c.UndoRecords()).OrFail(t)
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
			})
		})
	}
}

// No upload follows the undo, and the interval of checkpoints does not end.
//
// Undo of a topic or of records and restore: the undo causes a checkpoint at once, and the topic's uploads wait for it.
func TestAnUndoSurvivesARestore(t *testing.T) {
	settings := []string{
		"firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=3600000", "firn.tier.checkpoint.interval.ms=300000",
	}
	for _, what := range []string{"records", "topic"} {
		t.Run(what, func(t *testing.T) {
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(4)
				c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
				sent := c.ProduceBatches("t", 0, 0, 300)
				c.Within(time.Minute, "the records are uploaded", func() bool { return c.TierOfT().End == 300 })
				if what == "records" {
					testbed.Must(t, c.DeleteBelow(200))
					c.Sleep(6 * time.Minute)
					testbed.Try(c.UndoRecords()).OrFail(t)
				} else {
					c.DeleteTopic("t")
					c.Sleep(6 * time.Minute)
					c.UndoTopic("t", "")
				}
				c.Sleep(time.Second)
				c.Crash(machine.LoseAllUnsynced, 4)
				c.Wipe(4)
				c.Restore(4, firn.RestoreOptions{})
				c.Begin(4)
				if !c.HasTopic(4, "t") {
					t.Fatalf("the topic is deleted again: %+v", c.DeletedTopics())
				}
				if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
					t.Fatalf("the records below offset %d are hidden again", start)
				}
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
			})
		})
	}
}

// Undo of a topic and coordinator that was down: offsets above the end of the log move back to it.
func TestOffsetsMoveBackIfTheirCoordinatorWasDownAtTheUndo(t *testing.T) {
	settings := []string{"offsets.topic.replication.factor=1", "firn.tier.upload.deadline.ms=20000"}
	for _, as := range []string{"t", "renamed"} {
		t.Run(as, func(t *testing.T) {
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(1, 2, 3, 4)
				c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
				c.ProduceBatches("t", 0, 0, 300)
				c.Sleep(time.Minute)
				refuse := objectstoretest.Refuse()
				group := "g"
				for c.CoordinatorOf(group) == 4 {
					group += "x"
				}
				c.CommitOffsets(group, "t", 300)
				c.BreakBucket(&refuse)
				c.ProduceBatches("t", 0, 300, 100)
				c.CommitOffsets(group, "t", 400)
				coordinator := c.CoordinatorOf(group)
				c.Crash(machine.LoseNothing, coordinator)
				c.DeleteTopic("t")
				end := c.UndoTopic("t", fmt.Sprintf(`{"as":%q,"accept_loss":true}`, as)).Deleted.Partitions[0].End
				if end > 300 {
					t.Fatalf("the topic ends at offset %d", end)
				}
				c.BreakBucket(nil)
				c.Begin(coordinator)
				c.Sleep(time.Minute)
				c.ProduceBatches(as, 0, int(end), 200)
				c.ExpectOffset(group, as, end)
				c.CommitOffsets(group, as, end+150)
				c.ExpectOffset(group, as, end+150)
			})
		})
	}
}
