//go:build integration

package undo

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
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func awaitStart(c *testbed.Cluster, want int64) {
	c.Helper()
	c.Within(30*time.Second, "the log start offset moves", func() bool { return c.OffsetAt("t", 0, testbed.Earliest) == want })
}

// Hidden records and leader change, unreachable bucket: records that were only local are kept, uploaded by the next
// leader, and can be brought back.
func TestDeletedRecordsAreHiddenFromEveryReaderAndComeBackUnderANewLeader(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, sent []*kgo.Record) {
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		sent = append(sent, c.ProduceBatches("t", 0, 300, 100)...) // these stay local
		for group, offset := range map[string]int64{"behind": 10, "ahead": 350} {
			offsets := kadm.Offsets{}
			offsets.AddOffset("t", 0, offset, -1)
			testbed.Must(t, c.Admin().CommitAllOffsets(c.Ctx(), group, offsets))
		}
		for _, start := range []int64{150, 350} {
			testbed.Must(t, c.DeleteBelow(start))
			const earliestLocal = -4
			for _, timestamp := range []int64{testbed.Earliest, earliestLocal, 0} {
				if start == 150 && timestamp != testbed.Earliest { // they depend on the bucket
					continue
				}
				if got := c.OffsetAt("t", 0, timestamp); got != start {
					t.Errorf("ListOffsets for %d returns %d, want %d", timestamp, got, start)
				}
			}
			if got := c.FetchAt(1, "", start-1); got.ErrorCode != kerr.OffsetOutOfRange.Code {
				t.Errorf("a fetch below %d returns error %d and %d bytes", start, got.ErrorCode, len(got.RecordBatches))
			}
			if got := c.FetchAt(2, "rack", start-1); len(got.RecordBatches) > 0 || got.LogStartOffset != start {
				t.Errorf("a follower serves %d bytes below %d, from %d", len(got.RecordBatches), start, got.LogStartOffset)
			}
		}
		c.Sleep(5 * time.Second) // retention runs
		c.Crash(machine.LoseNothing, 1)
		c.BreakBucket(nil)
		c.Within(30*time.Second, "the new leader uploads", func() bool { return c.TierOfT().End == 400 })
		awaitStart(c, 350)
		shown := testbed.Try(c.UndoRecords()).OrFail(t)
		if want := []hidden.Skip{{Group: "ahead", To: 350}}; !slices.Equal(shown.Skipped, want) ||
			len(shown.Ranges) != 1 || shown.Ranges[0].From != 0 || shown.Ranges[0].To != 350 {
			t.Errorf("the undo returns %+v", shown)
		}
		c.Sleep(3 * testbed.HiddenFor)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		c.ExpectOffset("behind", "t", 10)
		c.ExpectOffset("ahead", "t", 350)
	})
}

// Hidden records and restore, bulk read: uploaded records stay hidden, with their remaining time. Those hidden after
// the last checkpoint are visible again.
func TestHiddenRecordsAreSkippedInTheBucketAndSurviveARestore(t *testing.T) {
	testbed.WithHistory(t, []string{"local.retention.ms=1"}, func(c *testbed.Cluster, sent []*kgo.Record) {
		testbed.Must(t, c.DeleteBelow(150))
		c.Sleep(10 * time.Second)
		if got := c.OffsetAt("t", 0, 0); got != 150 {
			t.Errorf("the first record by timestamp is at %d", got)
		}
		if p := testbed.Try(bulk.FromBucket(c.Ctx(), c.Bucket, [16]byte{}, "t")).OrFail(t).Partitions[0]; p.Start != 150 {
			t.Errorf("a bulk read starts at %d", p.Start)
		}
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		c.Wipe(1, 2, 3, 4)
		c.Restore(4, firn.RestoreOptions{})
		c.Begin(4)
		awaitStart(c, 150)
		ranges := hidden.Of(c.TopicT(), c.Inspect(4).Hidden().Metadata.ElapsedMs())
		if len(ranges) != 1 || ranges[0].LeftMs < 60_000 || ranges[0].LeftMs > testbed.HiddenFor.Milliseconds() ||
			c.Inspect(4).Hidden().Sizes(c.Ctx(), ranges)[0] <= 0 {
			t.Errorf("the restored cluster hides %+v", ranges)
		}
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestARetentionFromABrokerDefaultIsUndoneOnlyOnceItIsRaised(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, sent []*kgo.Record) {
		c.SetForAll("log.retention.ms", "1000")
		testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, "t")).OrFail(t)
		awaitStart(c, 300)
		c.Within(10*time.Second, "the disks are free", func() bool { return c.LocalBytesOfT(1)+c.LocalBytesOfT(2) == 0 })
		if _, err := c.UndoRecords(); !errors.Is(err, hidden.ErrRetention) {
			t.Fatalf("an undo under the short retention returns %v", err)
		}
		c.Configure(4, "t", "retention.ms=86400000")
		if shown := testbed.Try(c.UndoRecords()).OrFail(t); len(shown.HiddenAgain) > 0 {
			t.Errorf("the undo returns %+v", shown)
		}
		c.Sleep(3 * testbed.HiddenFor)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestHiddenRecordsAreRemovedWhenTheyAreDueAndNotBefore(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, _ []*kgo.Record) {
		testbed.Must(t, c.DeleteBelow(200))
		c.Configure(4, "t", "firn.undo.ms=0") // moves no due time
		c.Sleep(testbed.HiddenFor - 5*time.Second)
		if start := c.TierOfT().Start; start != 0 {
			t.Fatalf("the log starts at %d before the due time", start)
		}
		c.Sleep(5 * time.Second)
		if _, err := c.UndoRecords(); !errors.Is(err, hidden.ErrNothingHidden) {
			t.Errorf("an undo after the due time returns %v", err)
		}
		c.Within(testbed.HiddenFor+20*time.Second, "two objects are deleted", func() bool { return len(c.Segments()) == 1 })
		testbed.Must(t, c.DeleteBelow(300))
		c.Sleep(6 * time.Second) // the removal waits for a restore point
		if start := c.TierOfT().Start; start != 300 {
			t.Errorf("without undo the log starts at %d", start)
		}
	})
}

// Hidden records and unreachable bucket, full disk: they stay on disk until they are due, and health names firn undo
// drop.
func TestHealthNamesUndoDropWhileHiddenRecordsCannotBeUploaded(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, _ []*kgo.Record) {
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		c.ProduceBatches("t", 0, 300, 100)
		c.Configure(4, "t", "retention.ms=1000")
		awaitStart(c, 400)
		c.Within(testbed.HiddenFor-10*time.Second, "health names the command", func() bool {
			return strings.Contains(c.Findings(4), "firn undo drop")
		})
		if c.LocalBytesOfT(1) == 0 || c.LocalBytesOfT(2) == 0 {
			t.Fatal("the only copies of hidden records were deleted")
		}
		testbed.Try(c.Inspect(4).Hidden().Drop(c.Ctx(), c.TopicT())).OrFail(t)
		// The removal waits until the last restore point is a minute old, which is still before the due time.
		c.Within(time.Minute, "the disks are free", func() bool { return c.LocalBytesOfT(1)+c.LocalBytesOfT(2) == 0 })
	})
}

// Hidden records and unclean election: new records are visible even at offsets that were hidden, and the uploaded ones
// can still be brought back.
func TestRecordsOfAnUncleanLeaderAreNotHiddenAtOffsetsThatWereHidden(t *testing.T) {
	testbed.WithHistory(t, []string{"unclean.leader.election.enable=true"}, func(c *testbed.Cluster, sent []*kgo.Record) {
		c.DisableBackup() // so that the election reuses offsets
		c.Configure(4, "t", "min.insync.replicas=1")
		c.Stop(2, 3)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		c.ProduceBatches("t", 0, 1000, 100)
		testbed.Must(t, c.DeleteBelow(400))
		c.Crash(machine.LoseAllUnsynced, 1)
		c.BreakBucket(nil)
		c.Begin(2)
		later := c.ProduceBatches("t", 0, 300, 40)
		testbed.ExpectSame(t, c.ReadAll("t", 0), later)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), append(sent, later...))
	})
}

func TestDisablingTieredStorageKeepsTheRemoteSegmentsForTheWait(t *testing.T) {
	testbed.WithHistory(t, []string{"local.retention.ms=1", "remote.log.delete.on.disable=true"}, func(c *testbed.Cluster, sent []*kgo.Record) {
		c.Sleep(5 * time.Second)
		c.Configure(4, "t", "remote.storage.enable=false")
		awaitStart(c, 300)
		c.Sleep(testbed.HiddenFor / 2)
		if _, err := c.UndoRecords(); !errors.Is(err, hidden.ErrRetention) {
			t.Fatalf("an undo without tiered storage returns %v", err)
		}
		c.Configure(4, "t", "remote.storage.enable=true")
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)

		c.Configure(4, "t", "remote.storage.enable=false")
		c.Within(2*testbed.HiddenFor+30*time.Second, "the objects are deleted", func() bool { return len(c.Segments()) == 0 })
	})
}

func TestTheCleanerWaitsAfterAChangeToCompactUnlessAPassIsRequested(t *testing.T) {
	for _, requested := range []bool{false, true} {
		testbed.WithHistory(t, []string{"min.cleanable.dirty.ratio=0.01"}, func(c *testbed.Cluster, _ []*kgo.Record) {
			c.ProduceBatches("t", 0, 0, 300) // the same keys again
			c.Configure(4, "t", "cleanup.policy=compact")
			c.Sleep(testbed.HiddenFor / 2)
			if count := len(c.ReadAll("t", 0)); count != 600 {
				t.Fatalf("%d records are left during the wait", count)
			}
			patience := testbed.HiddenFor
			if requested {
				patience = 15 * time.Second
				c.HTTP(1, "POST", "/api/v1/compaction/t", "")
			}
			c.Await(patience, 2*time.Second, "the log is compacted", func() bool { return len(c.ReadAll("t", 0)) == 300 })
		})
	}
}

func TestAHeldTopicLosesNothingUntilTheHoldEnds(t *testing.T) {
	testbed.WithHistory(t, []string{"min.cleanable.dirty.ratio=0.01"}, func(c *testbed.Cluster, sent []*kgo.Record) {
		sent = append(sent, c.ProduceBatches("t", 0, 0, 300)...) // the same keys again
		testbed.Must(t, c.DeleteBelow(100))
		c.Configure(4, "t", "firn.hold=true", "retention.ms=1000", "cleanup.policy=compact,delete")
		c.Sleep(3 * testbed.HiddenFor)
		if err := c.DeleteBelow(200); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("DeleteRecords returns %v", err)
		}
		if status, body := c.HTTP(1, "POST", "/api/v1/compaction/t", ""); !strings.Contains(body, "legal hold") {
			t.Errorf("a request for compaction returns %d %s", status, body)
		}
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		c.Configure(4, "t", "firn.hold=false")
		awaitStart(c, 600)
	})
}

// An object is deleted only as a whole, so one that joined hidden records with others would keep them past their time.
func TestHiddenObjectsAreNotMerged(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, _ []*kgo.Record) {
		for i := range 20 {
			c.ProduceBatches("t", 0, 300+100*i, 100)
			c.Sleep(4 * time.Second)
		}
		testbed.Must(t, c.DeleteBelow(200))
		before := c.TierOfT().Segments
		c.SetForAll("firn.tier.merge.bytes", "100000")
		c.Within(time.Minute, "objects are merged", func() bool { return c.TierOfT().Segments < before })
		_, items, err := c.Inspect(4).Items(kafka.TopicIDPartition{ID: c.TopicT().ID})
		testbed.Must(t, err)
		if items[0].Summary().EndOffset != 100 || items[1].Summary().EndOffset != 200 {
			t.Errorf("the manifest starts with %+v", items[:2])
		}
	})
}

// The metadata names a restarted broker as the leader until it has registered again.
func TestDeletedRecordsStayHiddenIfTheirLeaderLosesThemInAPowerLoss(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, sent []*kgo.Record) {
		sent = append(sent, c.ProduceBatches("t", 0, 300, 100)...)
		testbed.Must(t, c.DeleteBelow(400))
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Begin(1)
		c.Sleep(10 * time.Second)
		testbed.ExpectEqual(t, "log start offset", c.OffsetAt("t", 0, testbed.Earliest), 400)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}
