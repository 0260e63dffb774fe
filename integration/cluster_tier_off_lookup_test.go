//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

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
func TestDisablingTieredStorageDeletesTheSegmentsThatLocalRetentionAllows(t *testing.T) {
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
func TestRecentRecordsWithoutTimestampsStayWhenTieredStorageIsDisabled(t *testing.T) {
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

func TestDisablingTieredStorageEndsIfTheFirstRecentRecordIsInsideABatch(t *testing.T) {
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
func TestRecordsWithoutTimestampsBeforeABackfillStayWhenTieredStorageIsDisabled(t *testing.T) {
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
func TestATransactionWithoutTimestampsStaysWhenTieredStorageIsDisabled(t *testing.T) {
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
func TestRemoteRecordsWithoutTimestampsBeforeARecentOneStayWhenTieredStorageIsDisabled(t *testing.T) {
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
