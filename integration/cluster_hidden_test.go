//go:build integration

package integration

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
)

// hiddenFor is the wait in withHistory: its records are young, so it is the grace period.
const hiddenFor = 90 * time.Second

// withHistory runs a scenario at level 3. Topic t has 300 records in three objects, and replicas on the nodes 1 to 3.
// Node 4 is the controller.
func withHistory(t *testing.T, topic []string, body func(c *cluster, sent []*kgo.Record)) {
	settings := []string{
		"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=90000",
		"firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000", "replica.selector.class=" +
			"org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(1, 2, 3, 4)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"})
		if len(topic) > 0 {
			c.configure(4, "t", topic...)
		}
		var sent []*kgo.Record
		for range 3 {
			sent = append(sent, c.batches("t", 0, len(sent), 100)...)
			c.within(20*time.Second, "the records are uploaded", func() bool { return c.tierOfT().End == int64(len(sent)) })
		}
		body(c, sent)
	})
}

func (c *cluster) inspect(id int) node.Inspector {
	return node.Inspect(c.members[id].run.node)
}

func (c *cluster) topicT() *image.Topic {
	topic, _ := c.inspect(4).Image().Topic("t")
	return topic
}

func (c *cluster) tierOfT() *image.TierState {
	if tier := c.topicT().Partitions[0].Tier; tier != nil {
		return tier
	}
	return &image.TierState{}
}

func (c *cluster) undoRecords() (hidden.Shown, error) {
	defer c.sleep(time.Second) // the leader applies it
	return c.inspect(4).Hidden().Show(c.context(), c.topicT())
}

func (c *cluster) deleteBelow(offset int64) error {
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, offset, -1)
	return try(c.admin().DeleteRecords(c.context(), offsets)).orFail(c.t).Error()
}

func (c *cluster) awaitStart(want int64) {
	c.t.Helper()
	c.within(30*time.Second, "the log start offset moves", func() bool { return c.offsetAt("t", 0, earliest) == want })
}

// localBytesOfT returns the size of a replica's segment files.
func (c *cluster) localBytesOfT(id int) int { return len(c.logOf(id, "t", 0)) }

func TestDeletedRecordsAreHiddenFromEveryReaderAndComeBackUnderANewLeader(t *testing.T) {
	withHistory(t, nil, func(c *cluster, sent []*kgo.Record) {
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		sent = append(sent, c.batches("t", 0, 300, 100)...) // these stay local
		for group, offset := range map[string]int64{"behind": 10, "ahead": 350} {
			offsets := kadm.Offsets{}
			offsets.AddOffset("t", 0, offset, -1)
			must(t, c.admin().CommitAllOffsets(c.context(), group, offsets))
		}
		for _, start := range []int64{150, 350} {
			must(t, c.deleteBelow(start))
			const earliestLocal = -4
			for _, timestamp := range []int64{earliest, earliestLocal, 0} {
				if start == 150 && timestamp != earliest { // they depend on the bucket
					continue
				}
				if got := c.offsetAt("t", 0, timestamp); got != start {
					t.Errorf("ListOffsets for %d returns %d, want %d", timestamp, got, start)
				}
			}
			if got := c.fetchAt(1, "", start-1); got.ErrorCode != kerr.OffsetOutOfRange.Code {
				t.Errorf("a fetch below %d returns error %d and %d bytes", start, got.ErrorCode, len(got.RecordBatches))
			}
			if got := c.fetchAt(2, "rack", start-1); len(got.RecordBatches) > 0 || got.LogStartOffset != start {
				t.Errorf("a follower serves %d bytes below %d, from %d", len(got.RecordBatches), start, got.LogStartOffset)
			}
		}
		c.sleep(5 * time.Second) // retention runs
		c.crash(loseNothing, 1)
		c.breakBucket(nil)
		c.within(30*time.Second, "the new leader uploads", func() bool { return c.tierOfT().End == 400 })
		c.awaitStart(350)
		shown := try(c.undoRecords()).orFail(t)
		if want := []hidden.Skip{{Group: "ahead", To: 350}}; !slices.Equal(shown.Skipped, want) ||
			len(shown.Ranges) != 1 || shown.Ranges[0].From != 0 || shown.Ranges[0].To != 350 {
			t.Errorf("the undo returns %+v", shown)
		}
		c.sleep(3 * hiddenFor)
		expectSame(t, c.everything("t", 0), sent)
		c.expectOffset("behind", "t", 10)
		c.expectOffset("ahead", "t", 350)
	})
}

func TestHiddenRecordsAreSkippedInTheBucketAndSurviveARestore(t *testing.T) {
	withHistory(t, []string{"local.retention.ms=1"}, func(c *cluster, sent []*kgo.Record) {
		must(t, c.deleteBelow(150))
		c.sleep(10 * time.Second)
		if got := c.offsetAt("t", 0, 0); got != 150 {
			t.Errorf("the first record by timestamp is at %d", got)
		}
		if p := try(bulk.FromBucket(c.context(), c.bucket, [16]byte{}, "t")).orFail(t).Partitions[0]; p.Start != 150 {
			t.Errorf("a bulk read starts at %d", p.Start)
		}
		c.crash(loseAllUnsynced, 1, 2, 3, 4)
		c.wipe(1, 2, 3, 4)
		c.restore(4, firn.RestoreOptions{})
		c.begin(4)
		c.awaitStart(150)
		ranges := hidden.Of(c.topicT(), c.inspect(4).Hidden().Metadata.ElapsedMs())
		if len(ranges) != 1 || ranges[0].LeftMs < 60_000 || ranges[0].LeftMs > hiddenFor.Milliseconds() ||
			c.inspect(4).Hidden().Bytes(c.context(), ranges[0]) <= 0 {
			t.Errorf("the restored cluster hides %+v", ranges)
		}
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)
	})
}

func TestARetentionFromABrokerDefaultIsUndoneOnlyOnceItIsRaised(t *testing.T) {
	withHistory(t, nil, func(c *cluster, sent []*kgo.Record) {
		c.setForAll("log.retention.ms", "1000")
		try(c.admin().AlterTopicConfigs(c.context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, "t")).orFail(t)
		c.awaitStart(300)
		c.within(10*time.Second, "the disks are free", func() bool { return c.localBytesOfT(1)+c.localBytesOfT(2) == 0 })
		if _, err := c.undoRecords(); !errors.Is(err, hidden.ErrRetention) {
			t.Fatalf("an undo under the short retention returns %v", err)
		}
		c.configure(4, "t", "retention.ms=86400000")
		if shown := try(c.undoRecords()).orFail(t); len(shown.HiddenAgain) > 0 {
			t.Errorf("the undo returns %+v", shown)
		}
		c.sleep(3 * hiddenFor)
		expectSame(t, c.everything("t", 0), sent)
	})
}

func TestHiddenRecordsAreRemovedWhenTheyAreDueAndNotBefore(t *testing.T) {
	withHistory(t, nil, func(c *cluster, _ []*kgo.Record) {
		must(t, c.deleteBelow(200))
		c.configure(4, "t", "firn.undo.ms=0") // moves no due time
		c.sleep(hiddenFor - 5*time.Second)
		if start := c.tierOfT().Start; start != 0 {
			t.Fatalf("the log starts at %d before the due time", start)
		}
		c.sleep(5 * time.Second)
		if _, err := c.undoRecords(); !errors.Is(err, hidden.ErrNothingHidden) {
			t.Errorf("an undo after the due time returns %v", err)
		}
		c.within(hiddenFor+20*time.Second, "two objects are deleted", func() bool { return len(c.segments()) == 1 })
		must(t, c.deleteBelow(300))
		c.sleep(time.Second)
		if start := c.tierOfT().Start; start != 300 {
			t.Errorf("without undo the log starts at %d", start)
		}
	})
}

func TestHealthNamesUndoDropWhileHiddenRecordsCannotBeUploaded(t *testing.T) {
	withHistory(t, nil, func(c *cluster, _ []*kgo.Record) {
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		c.batches("t", 0, 300, 100)
		c.configure(4, "t", "retention.ms=1000")
		c.awaitStart(400)
		c.within(hiddenFor-10*time.Second, "health names the command", func() bool {
			return strings.Contains(c.findings(4), "firn undo drop")
		})
		if c.localBytesOfT(1) == 0 || c.localBytesOfT(2) == 0 {
			t.Fatal("the only copies of hidden records were deleted")
		}
		try(c.inspect(4).Hidden().Drop(c.context(), c.topicT())).orFail(t)
		c.within(5*time.Second, "the disks are free", func() bool { return c.localBytesOfT(1)+c.localBytesOfT(2) == 0 })
	})
}

func TestRecordsOfAnUncleanLeaderAreNotHiddenAtOffsetsThatWereHidden(t *testing.T) {
	withHistory(t, []string{"unclean.leader.election.enable=true"}, func(c *cluster, sent []*kgo.Record) {
		c.stop(2, 3)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		c.batches("t", 0, 1000, 100)
		must(t, c.deleteBelow(400))
		c.crash(loseAllUnsynced, 1)
		c.breakBucket(nil)
		c.begin(2)
		later := c.batches("t", 0, 300, 40)
		expectSame(t, c.everything("t", 0), later)
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), append(sent, later...))
	})
}

func TestDisablingTieredStorageKeepsTheRemoteSegmentsForTheWait(t *testing.T) {
	withHistory(t, []string{"local.retention.ms=1", "remote.log.delete.on.disable=true"}, func(c *cluster, sent []*kgo.Record) {
		c.sleep(5 * time.Second)
		c.configure(4, "t", "remote.storage.enable=false")
		c.awaitStart(300)
		c.sleep(hiddenFor / 2)
		if _, err := c.undoRecords(); !errors.Is(err, hidden.ErrRetention) {
			t.Fatalf("an undo without tiered storage returns %v", err)
		}
		c.configure(4, "t", "remote.storage.enable=true")
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)

		c.configure(4, "t", "remote.storage.enable=false")
		c.within(2*hiddenFor+30*time.Second, "the objects are deleted", func() bool { return len(c.segments()) == 0 })
	})
}

func TestTheCleanerWaitsAfterAChangeToCompactUnlessAPassIsRequested(t *testing.T) {
	for _, requested := range []bool{false, true} {
		withHistory(t, []string{"min.cleanable.dirty.ratio=0.01"}, func(c *cluster, _ []*kgo.Record) {
			c.batches("t", 0, 0, 300) // the same keys again
			c.configure(4, "t", "cleanup.policy=compact")
			c.sleep(hiddenFor / 2)
			if count := len(c.everything("t", 0)); count != 600 {
				t.Fatalf("%d records are left during the wait", count)
			}
			patience := hiddenFor
			if requested {
				patience = 15 * time.Second
				c.send(1, "POST", "/api/v1/compaction/t", "")
			}
			c.poll(patience, 2*time.Second, "the log is compacted", func() bool { return len(c.everything("t", 0)) == 300 })
		})
	}
}

func TestAHeldTopicLosesNothingUntilTheHoldEnds(t *testing.T) {
	withHistory(t, []string{"min.cleanable.dirty.ratio=0.01"}, func(c *cluster, sent []*kgo.Record) {
		sent = append(sent, c.batches("t", 0, 0, 300)...) // the same keys again
		must(t, c.deleteBelow(100))
		c.configure(4, "t", "firn.hold=true", "retention.ms=1000", "cleanup.policy=compact,delete")
		c.sleep(3 * hiddenFor)
		if err := c.deleteBelow(200); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("DeleteRecords returns %v", err)
		}
		if status, body := c.send(1, "POST", "/api/v1/compaction/t", ""); !strings.Contains(body, "legal hold") {
			t.Errorf("a request for compaction returns %d %s", status, body)
		}
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)
		c.configure(4, "t", "firn.hold=false")
		c.awaitStart(600)
	})
}

// An object is deleted only as a whole, so one that joined hidden records with others would keep them past their time.
func TestHiddenObjectsAreNotMerged(t *testing.T) {
	withHistory(t, nil, func(c *cluster, _ []*kgo.Record) {
		for i := range 20 {
			c.batches("t", 0, 300+100*i, 100)
			c.sleep(4 * time.Second)
		}
		must(t, c.deleteBelow(200))
		before := c.tierOfT().Segments
		c.setForAll("firn.tier.merge.bytes", "100000")
		c.within(time.Minute, "objects are merged", func() bool { return c.tierOfT().Segments < before })
		_, items, err := c.inspect(4).Items(kafka.TopicIDPartition{ID: c.topicT().ID})
		if must(t, err); items[0].Summary().EndOffset != 100 || items[1].Summary().EndOffset != 200 {
			t.Errorf("the manifest starts with %+v", items[:2])
		}
	})
}
