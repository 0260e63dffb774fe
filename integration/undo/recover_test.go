//go:build integration

package undo

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Undo of a topic and restore from the first checkpoint after it: the groups keep their offsets.
func TestOffsetsSurviveARestoreSoonAfterAnUndo(t *testing.T) {
	for name, test := range map[string]struct{ coordinatorsDown, noPoint bool }{
		"committed again":                        {},
		"committed again after the newest point": {noPoint: true},
		"not committed again":                    {coordinatorsDown: true},
	} {
		t.Run(name, func(t *testing.T) {
			settings := []string{"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"}
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(1, 4)
				c.CoordinatorOf("g")
				c.MoveReplicas(kafka.GroupMetadataTopic, 0, 1)
				c.AwaitReplicas(kafka.GroupMetadataTopic, 0, 1)
				c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
				c.ProduceBatches("t", 0, 0, 100)
				c.CommitOffsets("g", "t", 42)
				c.DeleteTopic("t")
				c.Sleep(3 * time.Minute)
				if test.coordinatorsDown {
					c.Stop(1)
				}
				if test.noPoint {
					points := objectstoretest.KeyContains("/backup/points/")
					c.Members[4].Bucket.SetRules(objectstoretest.Rule{When: points, Then: objectstoretest.Refuse()})
				}
				c.UndoTopic("t", "")
				c.Sleep(time.Second)
				c.CreateOn([]int{4}, "other", testbed.Tiered(nil))
				c.ProduceBatches("other", 0, 0, 600) // its first upload causes a checkpoint
				c.Sleep(5 * time.Second)
				c.Crash(machine.LoseAllUnsynced, c.Running()...)
				c.Wipe(1, 4)
				c.Restore(4, firn.RestoreOptions{AllowDamaged: test.noPoint}) // the other topic's records are lost then
				c.Begin(4)
				c.ExpectOffset("g", "t", 42)
			})
		})
	}
}

// The output of a job goes back to the restore point, so its position must not be a later one from a checkpoint.
func TestOffsetsOfATopicThatWasCreatedAfterThePointAreNotRestored(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"offsets.topic.replication.factor=1"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateOn([]int{1}, "output", testbed.Tiered(nil))
		c.CommitOffsets("g", "output", 0)
		c.Sleep(time.Minute)
		points := objectstoretest.KeyContains("/backup/points/")
		c.Members[1].Bucket.SetRules(objectstoretest.Rule{When: points, Then: objectstoretest.Refuse()})
		c.Sleep(10 * time.Second)
		c.CreateOn([]int{1}, "input", testbed.Tiered(nil))
		c.ProduceBatches("input", 0, 0, 600)
		c.CommitOffsets("g", "input", 42)
		c.Sleep(5 * time.Minute) // the uploads stop waiting for the backup
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Restore(1, firn.RestoreOptions{AllowDamaged: true})
		c.Begin(1)
		testbed.ExpectEqual(c.T, "the input has records", c.EndOf("input", 0) > 42, true)
		c.ExpectOffset("g", "input", -1)
	})
}

// afterLostMetadata deletes topic t, which has 300 records and an offset of group g. Node 4 then stops, misses what
// the function missed does on the controller 1, and is recovered without it.
func afterLostMetadata(t *testing.T, uploaded bool, missed, check func(c *testbed.Cluster, sent *[]*kgo.Record)) {
	settings := []string{"firn.tier.checkpoint.interval.ms=20000", "firn.tier.gc.grace.ms=600000", "firn.tier.roll.ms=2000"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
		if refuse := objectstoretest.Refuse(); !uploaded {
			c.BreakBucket(&refuse)
		}
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.CommitOffsets("g", "t", 42)
		c.DeleteTopic("t")
		c.Sleep(30 * time.Second)
		c.Stop(4)
		c.BreakBucket(nil)
		missed(c, &sent)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.BreakBucket(nil)
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		testbed.Try(c.Recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).OrFail(t)
		c.Begin(4)
		check(c, &sent)
	})
}

// Undo of a topic and quorum recovery: an undo, drop or last upload that a checkpoint has is kept; otherwise the topic
// can be brought back again.
func TestAQuorumRecoveryKeepsWhatCheckpointsKnowOfDeletedTopics(t *testing.T) {
	post := func(c *testbed.Cluster, path string) {
		if status, body := c.HTTP(1, http.MethodPost, path+"/t", ""); status != http.StatusOK {
			c.Fatalf("%s: %d %s", path, status, body)
		}
	}
	undoAndWrite := func(c *testbed.Cluster, sent *[]*kgo.Record) {
		post(c, view.PathUndoTopic)
		c.MoveReplicas("t", 0, 1)
		c.AwaitReplicas("t", 0, 1)
		*sent = append(*sent, c.ProduceBatches("t", 0, 300, 100)...)
		c.Sleep(time.Minute)
	}
	isBack := func(c *testbed.Cluster, sent *[]*kgo.Record) {
		c.ExpectOffset("g", "t", 42)
		*sent = append(*sent, c.ProduceBatches("t", 0, len(*sent), 40)...)
		testbed.ExpectSame(c.T, c.ReadAll("t", 0), *sent)
		c.Within(time.Minute, "all replicas are in sync", func() bool {
			p := c.Partition("t")
			return len(p.ISR) == len(p.Replicas)
		})
		if listed := c.DeletedTopics(); len(listed) > 0 {
			c.Errorf("the list has %+v", listed)
		}
	}
	comesBack := func(c *testbed.Cluster, sent *[]*kgo.Record) {
		if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.State != view.UndoComplete {
			c.Errorf("the partition is %+v", p)
		}
		isBack(c, sent)
	}
	t.Run("an undo", func(t *testing.T) { afterLostMetadata(t, true, undoAndWrite, isBack) })
	t.Run("an undo that no checkpoint has", func(t *testing.T) {
		var epoch int32
		afterLostMetadata(t, true, func(c *testbed.Cluster, _ *[]*kgo.Record) {
			refuse := objectstoretest.Refuse()
			c.BreakBucket(&refuse)
			post(c, view.PathUndoTopic)
			epoch = c.Partition("t").LeaderEpoch
		}, func(c *testbed.Cluster, sent *[]*kgo.Record) {
			comesBack(c, sent)
			if now := c.Partition("t").LeaderEpoch; now < epoch+500 {
				t.Errorf("the leader epoch is %d, after %d", now, epoch)
			}
		})
	})
	t.Run("an undo and another deletion", func(t *testing.T) {
		afterLostMetadata(t, true, func(c *testbed.Cluster, sent *[]*kgo.Record) {
			undoAndWrite(c, sent)
			c.DeleteTopic("t")
			c.Sleep(time.Minute)
		}, comesBack)
	})
	t.Run("a last upload", func(t *testing.T) {
		afterLostMetadata(t, false, func(c *testbed.Cluster, _ *[]*kgo.Record) { c.Sleep(3 * time.Minute) }, comesBack)
	})
	t.Run("a drop", func(t *testing.T) {
		afterLostMetadata(t, true, func(c *testbed.Cluster, _ *[]*kgo.Record) {
			post(c, view.PathUndoDrop)
			c.Sleep(time.Minute)
		}, func(c *testbed.Cluster, _ *[]*kgo.Record) {
			rejectsUndo(c, view.PathUndoTopic+"/t", "", http.StatusNotFound, "undo list")
		})
	})
}

// Quorum recovery and feature level, hidden records: a level that a checkpoint has is kept, so records stay hidden. An
// older release is rejected.
func TestAQuorumRecoveryKeepsAFeatureLevelThatOnlyACheckpointHas(t *testing.T) {
	settings := []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.gc.grace.ms=600000", "firn.tier.roll.ms=2000"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.BeginAt(feature.Lowest, 1, 4)
		c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(10 * time.Second)
		c.Stop(4)
		c.RaiseLevel(feature.Newest)
		testbed.Must(t, c.DeleteBelow(50))
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		options, features := firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}}, c.Member(4).Features
		c.Member(4).Features = registration.FeaturesUpTo(feature.Lowest)
		if _, err := c.Recover(4, options); err == nil || !strings.Contains(err.Error(), "newer release") {
			t.Fatalf("a recovery with an older release: %v", err)
		}
		c.Member(4).Features = features
		testbed.Try(c.Recover(4, options)).OrFail(t)
		c.Begin(4)
		c.ExpectLevel(feature.Newest)
		testbed.ExpectEqual(t, "log start offset", c.OffsetAt("t", 0, testbed.Earliest), 50)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// Records can be hidden before they are uploaded. Unlike a restore, a recovery keeps the logs that have them.
//
// Quorum recovery and hidden records that are not uploaded: they stay hidden, and an undo brings them back if a replica
// survives.
func TestAQuorumRecoveryKeepsLocalRecordsHidden(t *testing.T) {
	for name, test := range map[string]struct {
		replica int
		end     int64
		start   int64
	}{"the replica survives": {4, 100, 70}, "the replica is lost": {1, 40, 40}} {
		t.Run(name, func(t *testing.T) {
			settings := []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000"}
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
				c.Begin(1, 4)
				c.CreateOn(slices.Compact([]int{1, test.replica}), "t", testbed.Tiered(nil))
				sent := c.ProduceBatches("t", 0, 0, 40)
				c.Sleep(10 * time.Second)
				c.Configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
				sent = append(sent, c.ProduceBatches("t", 0, 40, 60)...)
				c.Sleep(10 * time.Second)
				c.Stop(4)
				testbed.Must(t, c.DeleteBelow(70))
				c.Sleep(10 * time.Second)
				c.Crash(machine.LoseAllUnsynced, 1)
				c.Wipe(1)
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				testbed.Try(c.Recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).OrFail(t)
				c.Begin(4)
				c.Sleep(time.Minute)
				testbed.ExpectEqual(t, "log start offset", c.OffsetAt("t", 0, testbed.Earliest), test.start)
				sent = append(sent[:test.end], c.ProduceBatches("t", 0, 100, 10)...)
				testbed.Try(c.UndoRecords()).OrFail(t)
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
			})
		})
	}
}
