//go:build integration

package integration

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestOffsetsSurviveARestoreSoonAfterAnUndo(t *testing.T) {
	for name, coordinatorsDown := range map[string]bool{"committed again": false, "not committed again": true} {
		t.Run(name, func(t *testing.T) {
			settings := []string{"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"}
			inCluster(t, 1, 0, settings, func(c *cluster) {
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(1, 4)
				c.coordinatorOf("g")
				c.moveReplicas(kafka.GroupMetadataTopic, 0, 1)
				c.awaitReplicas(kafka.GroupMetadataTopic, 0, 1)
				c.createOn([]int{4}, "t", tiered(nil))
				c.batches("t", 0, 0, 100)
				c.standsAt("g", "t", 42)
				c.deleteTopic("t")
				c.sleep(3 * time.Minute)
				if coordinatorsDown {
					c.stop(1)
				}
				c.undoTopic("t", "")
				c.sleep(time.Second)
				c.createOn([]int{4}, "other", tiered(nil))
				c.batches("other", 0, 0, 600) // its first upload causes a checkpoint
				c.sleep(5 * time.Second)
				c.crash(loseAllUnsynced, c.running()...)
				c.wipe(1, 4)
				c.restore(4, firn.RestoreOptions{})
				c.begin(4)
				c.expectOffset("g", "t", 42)
			})
		})
	}
}

// afterLostMetadata deletes topic t, which has 300 records and an offset of group g. Node 4 then stops, misses what
// the function missed does on the controller 1, and is recovered without it.
func afterLostMetadata(t *testing.T, uploaded bool, missed, check func(c *cluster, sent *[]*kgo.Record)) {
	settings := []string{"firn.tier.checkpoint.interval.ms=20000", "firn.tier.gc.grace.ms=600000", "firn.tier.roll.ms=2000"}
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		c.createOn([]int{1}, "t", tiered(nil))
		if refuse := objectstore.Refuse(); !uploaded {
			c.breakBucket(&refuse)
		}
		sent := c.batches("t", 0, 0, 300)
		c.standsAt("g", "t", 42)
		c.deleteTopic("t")
		c.sleep(30 * time.Second)
		c.stop(4)
		c.breakBucket(nil)
		missed(c, &sent)
		c.crash(loseAllUnsynced, 1)
		c.wipe(1)
		c.breakBucket(nil)
		c.voters, c.brokers = []int{4}, []string{address(4)}
		try(c.recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).orFail(t)
		c.begin(4)
		check(c, &sent)
	})
}

func TestAQuorumRecoveryKeepsWhatCheckpointsKnowOfDeletedTopics(t *testing.T) {
	post := func(c *cluster, path string) {
		if status, body := c.send(1, http.MethodPost, path+"/t", ""); status != http.StatusOK {
			c.t.Fatalf("%s: %d %s", path, status, body)
		}
	}
	undoAndWrite := func(c *cluster, sent *[]*kgo.Record) {
		post(c, view.PathUndoTopic)
		c.moveReplicas("t", 0, 1)
		c.awaitReplicas("t", 0, 1)
		*sent = append(*sent, c.batches("t", 0, 300, 100)...)
		c.sleep(time.Minute)
	}
	isBack := func(c *cluster, sent *[]*kgo.Record) {
		c.expectOffset("g", "t", 42)
		*sent = append(*sent, c.batches("t", 0, len(*sent), 40)...)
		expectSame(c.t, c.everything("t", 0), *sent)
		c.within(time.Minute, "all replicas are in sync", func() bool {
			p := c.partition("t")
			return len(p.ISR) == len(p.Replicas)
		})
		if listed := c.deletedTopics(); len(listed) > 0 {
			c.t.Errorf("the list has %+v", listed)
		}
	}
	comesBack := func(c *cluster, sent *[]*kgo.Record) {
		if p := c.undoTopic("t", "").Deleted.Partitions[0]; p.State != view.UndoComplete {
			c.t.Errorf("the partition is %+v", p)
		}
		isBack(c, sent)
	}
	t.Run("an undo", func(t *testing.T) { afterLostMetadata(t, true, undoAndWrite, isBack) })
	t.Run("an undo that no checkpoint has", func(t *testing.T) {
		var epoch int32
		afterLostMetadata(t, true, func(c *cluster, _ *[]*kgo.Record) {
			refuse := objectstore.Refuse()
			c.breakBucket(&refuse)
			post(c, view.PathUndoTopic)
			epoch = c.partition("t").LeaderEpoch
		}, func(c *cluster, sent *[]*kgo.Record) {
			comesBack(c, sent)
			if now := c.partition("t").LeaderEpoch; now < epoch+500 {
				t.Errorf("the leader epoch is %d, after %d", now, epoch)
			}
		})
	})
	t.Run("an undo and another deletion", func(t *testing.T) {
		afterLostMetadata(t, true, func(c *cluster, sent *[]*kgo.Record) {
			undoAndWrite(c, sent)
			c.deleteTopic("t")
			c.sleep(time.Minute)
		}, comesBack)
	})
	t.Run("a last upload", func(t *testing.T) {
		afterLostMetadata(t, false, func(c *cluster, _ *[]*kgo.Record) { c.sleep(3 * time.Minute) }, comesBack)
	})
	t.Run("a drop", func(t *testing.T) {
		afterLostMetadata(t, true, func(c *cluster, _ *[]*kgo.Record) {
			post(c, view.PathUndoDrop)
			c.sleep(time.Minute)
		}, func(c *cluster, _ *[]*kgo.Record) {
			c.rejectsUndo(view.PathUndoTopic+"/t", "", http.StatusNotFound, "undo list")
		})
	})
}

func TestAQuorumRecoveryKeepsAFeatureLevelThatOnlyACheckpointHas(t *testing.T) {
	settings := []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.gc.grace.ms=600000", "firn.tier.roll.ms=2000"}
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.beginAt(command.Level2, 1, 4)
		c.createOn([]int{1}, "t", tiered(nil))
		sent := c.batches("t", 0, 0, 100)
		c.sleep(10 * time.Second)
		c.stop(4)
		c.raiseLevel(command.Level6)
		must(t, c.deleteBelow(50))
		c.sleep(10 * time.Second)
		c.crash(loseAllUnsynced, 1)
		c.wipe(1)
		c.voters, c.brokers = []int{4}, []string{address(4)}
		options, features := firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}}, c.member(4).features
		c.member(4).features = levelOneRelease()
		if _, err := c.recover(4, options); err == nil || !strings.Contains(err.Error(), "newer release") {
			t.Fatalf("a recovery with an older release: %v", err)
		}
		c.member(4).features = features
		try(c.recover(4, options)).orFail(t)
		c.begin(4)
		c.expectLevel(command.Level6)
		expectEqual(t, "log start offset", c.offsetAt("t", 0, earliest), 50)
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// Records can be hidden before they are uploaded. Unlike a restore, a recovery keeps the logs that have them.
func TestAQuorumRecoveryKeepsLocalRecordsHidden(t *testing.T) {
	for name, test := range map[string]struct {
		replica int
		end     int64
		start   int64
	}{"the replica survives": {4, 100, 70}, "the replica is lost": {1, 40, 40}} {
		t.Run(name, func(t *testing.T) {
			settings := []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000"}
			inCluster(t, 1, 0, settings, func(c *cluster) {
				c.voters, c.brokers = []int{1}, []string{address(1)}
				c.begin(1, 4)
				c.createOn(slices.Compact([]int{1, test.replica}), "t", tiered(nil))
				sent := c.batches("t", 0, 0, 40)
				c.sleep(10 * time.Second)
				c.configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
				sent = append(sent, c.batches("t", 0, 40, 60)...)
				c.sleep(10 * time.Second)
				c.stop(4)
				must(t, c.deleteBelow(70))
				c.sleep(10 * time.Second)
				c.crash(loseAllUnsynced, 1)
				c.wipe(1)
				c.voters, c.brokers = []int{4}, []string{address(4)}
				try(c.recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).orFail(t)
				c.begin(4)
				c.sleep(time.Minute)
				expectEqual(t, "log start offset", c.offsetAt("t", 0, earliest), test.start)
				sent = append(sent[:test.end], c.batches("t", 0, 100, 10)...)
				try(c.undoRecords()).orFail(t)
				expectSame(t, c.everything("t", 0), sent)
			})
		})
	}
}
