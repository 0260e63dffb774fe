//go:build integration

package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

// archivedBucket fails the reads below a prefix as S3 does for an archive class.
type archivedBucket struct {
	objectstore.Bucket
	prefix string
}

func (b archivedBucket) Get(ctx context.Context, key string, at int64, dst []byte) (int, error) {
	if strings.HasPrefix(key, b.prefix) {
		return 0, fmt.Errorf("get %s: %w", key, objectstore.ErrArchived)
	}
	return b.Bucket.Get(ctx, key, at, dst)
}

func TestTheArchivedObjectsOfADeletedTopicDoNotStopARestore(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "old", tiered(map[string]string{"firn.remote.delete": "false"}))
		sent := c.batches("old", 0, 0, 300)
		archived := archivedBucket{c.bucket, c.historyOf("old")}
		c.deleteTopic("old")
		c.sleep(time.Minute)
		c.crash(loseAllUnsynced, 1, 2, 3, 4)
		c.wipe(1, 2, 3, 4)

		plan := try(restore.MakePlan(c.context(), restore.Options{Bucket: archived})).orFail(t)
		if len(plan.Deleted) != 1 || plan.Deleted[0].Topic.Partitions[0].End != 300 {
			t.Fatalf("the plan has the deleted topics %+v", plan.Deleted)
		}
		c.restore(4, firn.RestoreOptions{})
		c.begin(1, 2, 3, 4)
		c.undoTopic("old", "")
		c.expectWholeAgain("old", sent)
	})
}

func TestATopicIsRestoredIntoANodeOnlyAfterItsLevelIsRaised(t *testing.T) {
	for _, pack := range []string{"false", "true"} {
		t.Run("packed: "+pack, func(t *testing.T) {
			withHistory(t, []string{"firn.remote.pack=" + pack}, func(c *cluster, sent []*kgo.Record) {
				must(t, c.deleteBelow(150))
				c.sleep(10 * time.Second)
				lost := c.clusterID()
				c.crash(loseAllUnsynced, 1, 2, 3, 4)
				c.wipe(1, 2, 3, 4)
				c.beginAt(command.Level2, 4)
				c.stop(4)
				options := firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}}
				c.rejectsRestore(4, options, command.RaiseCommand(command.Level3))
				if try(checkpoint.Owner(c.context(), c.bucket, lost)).orFail(t) != lost {
					t.Fatal("the rejected restore has taken over the old cluster")
				}
				c.begin(4)
				c.raiseLevel(command.Level3)
				c.stop(4)
				c.restore(4, options)
				c.begin(4)
				if start := c.offsetAt("t", 0, earliest); start != 150 {
					t.Errorf("the log starts at offset %d, want 150", start)
				}
				try(c.undoRecords()).orFail(t)
				expectSame(t, c.everything("t", 0), sent)
			})
		})
	}
}

// No upload follows the undo, and the interval of checkpoints does not end.
func TestAnUndoSurvivesARestore(t *testing.T) {
	settings := []string{
		"firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=3600000", "firn.tier.checkpoint.interval.ms=300000",
	}
	for _, what := range []string{"records", "topic"} {
		t.Run(what, func(t *testing.T) {
			inCluster(t, 1, 0, settings, func(c *cluster) {
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(4)
				c.createOn([]int{4}, "t", tiered(nil))
				sent := c.batches("t", 0, 0, 300)
				c.within(time.Minute, "the records are uploaded", func() bool { return c.tierOfT().End == 300 })
				if what == "records" {
					must(t, c.deleteBelow(200))
					c.sleep(6 * time.Minute)
					try(c.undoRecords()).orFail(t)
				} else {
					c.deleteTopic("t")
					c.sleep(6 * time.Minute)
					c.undoTopic("t", "")
				}
				c.sleep(time.Second)
				c.crash(loseAllUnsynced, 4)
				c.wipe(4)
				c.restore(4, firn.RestoreOptions{})
				c.begin(4)
				if !c.has(4, "t") {
					t.Fatalf("the topic is deleted again: %+v", c.deletedTopics())
				}
				if start := c.offsetAt("t", 0, earliest); start != 0 {
					t.Fatalf("the records below offset %d are hidden again", start)
				}
				expectSame(t, c.everything("t", 0), sent)
			})
		})
	}
}

func TestOffsetsMoveBackIfTheirCoordinatorWasDownAtTheUndo(t *testing.T) {
	settings := []string{"offsets.topic.replication.factor=1", "firn.tier.upload.deadline.ms=20000"}
	for _, as := range []string{"t", "renamed"} {
		t.Run(as, func(t *testing.T) {
			inCluster(t, 1, 0, settings, func(c *cluster) {
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(1, 2, 3, 4)
				c.createOn([]int{4}, "t", tiered(nil))
				c.batches("t", 0, 0, 300)
				c.sleep(time.Minute)
				refuse := objectstore.Refuse()
				group := "g"
				for c.coordinatorOf(group) == 4 {
					group += "x"
				}
				c.standsAt(group, "t", 300)
				c.breakBucket(&refuse)
				c.batches("t", 0, 300, 100)
				c.standsAt(group, "t", 400)
				coordinator := c.coordinatorOf(group)
				c.crash(loseNothing, coordinator)
				c.deleteTopic("t")
				end := c.undoTopic("t", fmt.Sprintf(`{"as":%q,"accept_loss":true}`, as)).Deleted.Partitions[0].End
				if end > 300 {
					t.Fatalf("the topic ends at offset %d", end)
				}
				c.breakBucket(nil)
				c.begin(coordinator)
				c.sleep(time.Minute)
				c.batches(as, 0, int(end), 200)
				c.expectOffset(group, as, end)
				c.standsAt(group, as, end+150)
				c.expectOffset(group, as, end+150)
			})
		})
	}
}
