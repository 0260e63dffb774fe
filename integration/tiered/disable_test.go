//go:build integration

package tiered

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// TestDisableTieringAndEnableAgain: what is remote goes, the log begins where the local one does, and nothing
// of that is missing later, with power cuts in between.
func TestDisableTieringAndEnableAgain(t *testing.T) {
	testbed.InScenario(t, 46, []string{testbed.BriefUndo}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"local.retention.ms": "-2", "local.retention.bytes": "60000"}))
		sent := s.ProduceTimed("events", 0, 2000)
		s.WaitUntil("old records are only in the bucket", func() bool {
			return s.OffsetAt("events", testbed.EarliestLocal) > 500 && s.OffsetAt("events", testbed.LatestTiered) > 1900
		})
		before := len(s.Objects())
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)

		s.AlterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		s.WaitUntil("the log starts at its local start offset", func() bool {
			return s.OffsetAt("events", testbed.Earliest) > 500
		})
		start := s.OffsetAt("events", testbed.Earliest)
		if local := s.OffsetAt("events", testbed.EarliestLocal); local != start || start > 1900 {
			t.Errorf("the log begins at %d, the local one at %d", start, local)
		}
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		s.Crash(machine.LoseAllUnsynced)
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		sent = append(sent, s.ProduceTimed("events", 2000, 500)...)
		s.Sleep(time.Minute)
		if again := s.OffsetAt("events", testbed.Earliest); again != start {
			t.Errorf("the log begins at %d, and no longer at %d", again, start)
		}
		if after := len(s.Objects()); after > before {
			t.Errorf("%d objects, %d when it was switched off", after, before)
		}
		s.WaitUntil("nothing is left in the bucket", func() bool { return len(s.Objects()) == 0 })

		s.AlterTopic("events", "remote.storage.enable=true", "local.retention.ms=1", "local.retention.bytes=-2")
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		sent = append(sent, s.ProduceTimed("events", 2500, 500)...)
		s.AwaitRemoteOnly("events")
		s.Crash(machine.LoseAllUnsynced)
		if again := s.OffsetAt("events", testbed.Earliest); again != start {
			t.Errorf("the log begins at %d, and no longer at %d", again, start)
		}
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
	})
}

// TestDisableTieringDoesNotBringBackRemovedRecords: a restore does not take objects that wait to be collected for newer ones.
func TestDisableTieringDoesNotBringBackRemovedRecords(t *testing.T) {
	t.Run("with undo", func(t *testing.T) { restoreAfterSwitchingOff(t, true) })
	t.Run("without undo", func(t *testing.T) { restoreAfterSwitchingOff(t, false) })
}

func restoreAfterSwitchingOff(t *testing.T, undo bool) {
	t.Helper()
	testbed.InScenario(t, 49, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"local.retention.ms": "-2", "local.retention.bytes": "60000"}))
		if !undo {
			s.AlterTopic("events", "firn.undo.ms=0")
		}
		s.ProduceTimed("events", 0, 2000)
		s.WaitUntil("old records are only in the bucket", func() bool {
			return s.OffsetAt("events", testbed.EarliestLocal) > 500 && s.OffsetAt("events", testbed.LatestTiered) > 1900
		})
		s.Sleep(time.Minute)
		remoteEnd := s.OffsetAt("events", testbed.LatestTiered) + 1
		s.AlterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		s.WaitUntil("the log starts at its local start offset", func() bool {
			return s.OffsetAt("events", testbed.Earliest) > 500
		})
		start := s.OffsetAt("events", testbed.Earliest)
		s.AwaitCheckpoint()
		if len(s.Objects()) < 10 {
			t.Fatal("the objects are gone too early to be mistaken")
		}
		wantEnd := start
		if undo { // the remote segments stay for the wait, so the restore cancels the disabling
			wantEnd = remoteEnd
		}
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		if first, end := s.OffsetAt("events", testbed.Earliest), s.OffsetAt("events", testbed.Latest); first != start || end != wantEnd {
			t.Errorf("the log is [%d, %d), want [%d, %d)", first, end, start, wantEnd)
		}
	})
}

// Restore and disabling tiered storage: it is cancelled, and the topic keeps its remote segments.
func TestDisableTieringIsCancelledByRestore(t *testing.T) {
	testbed.InScenario(t, 50, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := s.ProduceTimed("events", 0, 2000)
		s.WaitUntil("the records are uploaded", func() bool { return s.OffsetAt("events", testbed.LatestTiered) > 1800 })
		s.Sleep(time.Minute)
		remoteEnd := s.OffsetAt("events", testbed.LatestTiered) + 1
		s.AlterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		s.AwaitCheckpoint()
		s.LoseDisks()
		if report := s.Restore(firn.RestoreOptions{}); !report.Topics[0].TieredAgain {
			t.Errorf("the report has %+v", report.Topics)
		}
		s.Sleep(time.Hour)
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent[:remoteEnd])
		s.ProduceTimed("events", int(remoteEnd), 500)
		s.WaitUntil("uploads continue", func() bool { return s.OffsetAt("events", testbed.LatestTiered) > remoteEnd })
	})
}

// writeAt appends records with one timestamp to the topic "t", each in a batch of its own.
func writeAt(c *testbed.Cluster, timestamp time.Time, first, count int) []*kgo.Record {
	client, sent := c.Client(), testbed.Numbered("t", 0, first, count, 100)
	defer client.Close()
	for _, record := range sent {
		record.Timestamp = timestamp
		c.Produce(client, record)
	}
	return sent
}

// leadByANewReplica moves the topic "t" from broker 1, which keeps its whole log, to the brokers 3, 2 and 1.
func leadByANewReplica(c *testbed.Cluster, remoteEnd int64) {
	c.Helper()
	c.Sleep(30 * time.Second)
	c.MoveReplicas("t", 0, 3, 2, 1)
	c.AwaitInSync("t")
	c.Sleep(6 * time.Minute) // the preferred replica leads
	if starts := localStarts(c); c.LeaderOf("t", 0) != 3 || starts[0] != 0 || starts[2] < remoteEnd {
		c.Fatalf("broker %d leads, and the local logs start at %v", c.LeaderOf("t", 0), starts)
	}
}

// The second remote segment has recent records. It protects the old ones after it, which are all that the leader has.
func TestDisableTieringDeletesSegmentsPastLocalRetention(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		old := time.Now().Add(-2 * time.Hour)
		sent := slices.Concat(writeAt(c, old, 0, 150), writeAt(c, time.Now(), 150, 50), writeAt(c, old, 200, 200))
		leadByANewReplica(c, 200)
		c.Configure(1, "t", "local.retention.ms=3600000")
		disableTier(c)
		c.AwaitInSync("t")
		start := c.OffsetAt("t", 0, testbed.Earliest)
		if start == 0 || start > 150 {
			t.Fatalf("the log starts at %d", start)
		}
		testbed.ExpectEqual(t, "the local log start offsets", localStarts(c), [3]int64{start, start, start})
		testbed.ExpectEqual(t, "the last remote offset", c.OffsetAt("t", 0, testbed.LatestTiered), -1)
		testbed.ExpectSame(t, c.Read("t", 0, start), sent[start:])
	})
}

// Local retention counts the age of such records from their append.
func TestDisableTieringKeepsRecentRecordsWithoutTimestamps(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent := writeAt(c, time.UnixMilli(-1), 0, 300)
		leadByANewReplica(c, 1)
		disableTier(c)
		c.AwaitInSync("t")
		if starts, remote := localStarts(c), c.OffsetAt("t", 0, testbed.LatestTiered); starts != [3]int64{} || remote >= 0 {
			t.Fatalf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

func TestDisableTieringEndsIfFirstRecentRecordIsInsideBatch(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
		old, sent := time.Now().Add(-2*time.Hour), testbed.Numbered("t", 0, 0, 20, 100)
		for _, record := range sent[:10] {
			record.Timestamp = old
		}
		c.Produce(c.Client(kgo.ProducerLinger(time.Second)), sent...)
		sent = append(sent, writeAt(c, old, 20, 300)...)
		leadByANewReplica(c, 20)
		disableTier(c)
		c.AwaitInSync("t")
		testbed.ExpectEqual(t, "the local log start offsets", localStarts(c), [3]int64{})
		testbed.ExpectEqual(t, "the last remote offset", c.OffsetAt("t", 0, testbed.LatestTiered), -1)
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// The leader has only the backfill on its disk, and a lookup by timestamp finds nothing in the bucket.
func TestDisableTieringKeepsRecordsWithoutTimestampsBeforeBackfill(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent := append(writeAt(c, time.UnixMilli(-1), 0, 200), writeAt(c, time.Now().Add(-2*time.Hour), 200, 200)...)
		leadByANewReplica(c, 200)
		disableTier(c)
		c.AwaitInSync("t")
		if starts := localStarts(c); starts != [3]int64{} {
			t.Fatalf("the local logs start at %v", starts)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// A transaction marker always has a timestamp, so the segment has one, and the marker is its first recent record.
func TestDisableTieringKeepsTransactionWithoutTimestamps(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
		producer, sent := c.Client(kgo.TransactionalID("app")), testbed.Numbered("t", 0, 0, 5, 100)
		for _, record := range sent {
			record.Timestamp = time.UnixMilli(-1)
		}
		c.Must(producer.BeginTransaction())
		c.Produce(producer, sent...)
		c.Must(producer.EndTransaction(c.T.Context(), kgo.TryCommit))
		c.Sleep(time.Second)
		writeAt(c, time.UnixMilli(-1), 5, 300)
		c.Sleep(30 * time.Second)
		c.MoveReplicas("t", 0, 1, 3, 2)
		c.AwaitInSync("t")
		if starts := localStarts(c); starts[0] != 0 || starts[1] <= 5 {
			t.Fatalf("the local logs start at %v", starts)
		}
		disableTier(c)
		c.AwaitInSync("t")
		testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), 0)
		testbed.ExpectEqual(t, "the local log start offsets", localStarts(c), [3]int64{})
		testbed.ExpectEqual(t, "the last remote offset", c.OffsetAt("t", 0, testbed.LatestTiered), -1)
	})
}

// The leader has only the backfill on its disk. The first remote segment has a timestamp, but not at its start.
func TestDisableTieringKeepsRemoteRecordsWithoutTimestampsBeforeRecentOne(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent := slices.Concat(writeAt(c, time.UnixMilli(-1), 0, 5), writeAt(c, time.Now(), 5, 195),
			writeAt(c, time.Now().Add(-2*time.Hour), 200, 200))
		leadByANewReplica(c, 200)
		disableTier(c)
		c.AwaitInSync("t")
		if starts, remote := localStarts(c), c.OffsetAt("t", 0, testbed.LatestTiered); starts != [3]int64{} || remote >= 0 {
			t.Fatalf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// Local retention allows no segment to go, so the replicas copy the whole log from broker 1.
//
//suite:compat
func TestDisableTieringDuringOutageLosesNothingAndReportsNoFailedUpload(t *testing.T) {
	for _, fault := range []objectstoretest.Fault{objectstoretest.Refuse(), objectstoretest.Stall()} {
		t.Run(fault.String(), func(t *testing.T) {
			testbed.InCluster(t, 1, 0, nil, func(c *testbed.Cluster) {
				logs := c.KeepLogs()
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(1, 2, 3, 4)
				sent := recentBetweenOld(c)
				c.BreakBucket(&fault)
				logs.Take()
				disableTier(c)
				c.Sleep(2 * time.Minute)
				_, warnings := logs.Take()
				start := c.OffsetAt("t", 0, testbed.Earliest)
				c.BreakBucket(nil)
				c.Sleep(2 * time.Minute)
				c.AwaitInSync("t")
				testbed.ExpectEqual(t, "the log start offset during the outage", start, 0)
				testbed.ExpectEqual(t, "the local log start offsets", localStarts(c), [3]int64{0, 0, 0})
				testbed.ExpectEqual(t, "the last remote offset", c.OffsetAt("t", 0, testbed.LatestTiered), -1)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				if text := strings.Join(warnings, ""); strings.Contains(text, "failed to upload segments") {
					t.Errorf("the warnings are:\n%s", text)
				}
			})
		})
	}
}

func TestDisableTieringRevertedDuringSlowLookupRemovesNoRecords(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		sent := recentBetweenOld(c)
		await := c.HoldUp(3, objectstoretest.On(objectstore.OpGet), 8*time.Second)
		c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		await()
		c.Configure(1, "t", "remote.storage.enable=true")
		c.Sleep(time.Second)
		testbed.ExpectEqual(t, "the log start offset once it is enabled", c.OffsetAt("t", 0, testbed.Earliest), 0)
		c.Sleep(time.Minute)
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
			t.Fatalf("a minute later the log starts at %d", start)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// recentBetweenOld writes recent records between old ones, and lets a replica lead that lacks them.
func recentBetweenOld(c *testbed.Cluster) []*kgo.Record {
	c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "3600000"}))
	old := time.Now().Add(-2 * time.Hour)
	sent := slices.Concat(writeAt(c, old, 0, 50), writeAt(c, time.Now(), 50, 150), writeAt(c, old, 200, 200))
	leadByANewReplica(c, 200)
	return sent
}
