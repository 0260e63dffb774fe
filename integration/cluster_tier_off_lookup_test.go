//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writeAt appends records with one timestamp to the topic "t", each in a batch of its own.
func (c *cluster) writeAt(timestamp time.Time, first, count int) []*kgo.Record {
	client, sent := c.client(), numbered("t", 0, first, count, 100)
	defer client.Close()
	for _, record := range sent {
		record.Timestamp = timestamp
		c.produce(client, record)
	}
	return sent
}

// leadByANewReplica moves the topic "t" from broker 1, which keeps its whole log, to the brokers 3, 2 and 1.
func (c *cluster) leadByANewReplica(remoteEnd int64) {
	c.t.Helper()
	c.sleep(30 * time.Second)
	c.moveReplicas("t", 0, 3, 2, 1)
	c.inSync("t")
	c.sleep(6 * time.Minute) // the preferred replica leads
	if starts := c.localStarts(); c.leaderOf("t", 0) != 3 || starts[0] != 0 || starts[2] < remoteEnd {
		c.t.Fatalf("broker %d leads, and the local logs start at %v", c.leaderOf("t", 0), starts)
	}
}

// The second remote segment has recent records. It protects the old ones after it, which are all that the leader has.
func TestDisablingTieredStorageDeletesTheSegmentsThatLocalRetentionAllows(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "-2"}))
		old := time.Now().Add(-2 * time.Hour)
		sent := slices.Concat(c.writeAt(old, 0, 150), c.writeAt(time.Now(), 150, 50), c.writeAt(old, 200, 200))
		c.leadByANewReplica(200)
		c.configure(1, "t", "local.retention.ms=3600000")
		c.disableTier()
		c.inSync("t")
		start := c.offsetAt("t", 0, earliest)
		if start == 0 || start > 150 {
			t.Fatalf("the log starts at %d", start)
		}
		expectEqual(t, "the local log start offsets", c.localStarts(), [3]int64{start, start, start})
		expectEqual(t, "the last remote offset", c.offsetAt("t", 0, latestTiered), -1)
		expectSame(t, c.read("t", 0, start), sent[start:])
	})
}

// Local retention counts the age of such records from their append.
func TestRecentRecordsWithoutTimestampsStayWhenTieredStorageIsDisabled(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent := c.writeAt(time.UnixMilli(-1), 0, 300)
		c.leadByANewReplica(1)
		c.disableTier()
		c.inSync("t")
		if starts, remote := c.localStarts(), c.offsetAt("t", 0, latestTiered); starts != [3]int64{} || remote >= 0 {
			t.Fatalf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

func TestDisablingTieredStorageEndsIfTheFirstRecentRecordIsInsideABatch(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
		old, sent := time.Now().Add(-2*time.Hour), numbered("t", 0, 0, 20, 100)
		for _, record := range sent[:10] {
			record.Timestamp = old
		}
		c.produce(c.client(kgo.ProducerLinger(time.Second)), sent...)
		sent = append(sent, c.writeAt(old, 20, 300)...)
		c.leadByANewReplica(20)
		c.disableTier()
		c.inSync("t")
		expectEqual(t, "the local log start offsets", c.localStarts(), [3]int64{})
		expectEqual(t, "the last remote offset", c.offsetAt("t", 0, latestTiered), -1)
		c.stop(1)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// The leader has only the backfill on its disk, and a lookup by timestamp finds nothing in the bucket.
func TestRecordsWithoutTimestampsBeforeABackfillStayWhenTieredStorageIsDisabled(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent := append(c.writeAt(time.UnixMilli(-1), 0, 200), c.writeAt(time.Now().Add(-2*time.Hour), 200, 200)...)
		c.leadByANewReplica(200)
		c.disableTier()
		c.inSync("t")
		if starts := c.localStarts(); starts != [3]int64{} {
			t.Fatalf("the local logs start at %v", starts)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// A transaction marker always has a timestamp, so the segment has one, and the marker is its first recent record.
func TestATransactionWithoutTimestampsStaysWhenTieredStorageIsDisabled(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
		producer, sent := c.client(kgo.TransactionalID("app")), numbered("t", 0, 0, 5, 100)
		for _, record := range sent {
			record.Timestamp = time.UnixMilli(-1)
		}
		must(c.t, producer.BeginTransaction())
		c.produce(producer, sent...)
		must(c.t, producer.EndTransaction(c.t.Context(), kgo.TryCommit))
		c.sleep(time.Second)
		c.writeAt(time.UnixMilli(-1), 5, 300)
		c.sleep(30 * time.Second)
		c.moveReplicas("t", 0, 1, 3, 2)
		c.inSync("t")
		if starts := c.localStarts(); starts[0] != 0 || starts[1] <= 5 {
			t.Fatalf("the local logs start at %v", starts)
		}
		c.disableTier()
		c.inSync("t")
		expectEqual(t, "the log start offset", c.offsetAt("t", 0, earliest), 0)
		expectEqual(t, "the local log start offsets", c.localStarts(), [3]int64{})
		expectEqual(t, "the last remote offset", c.offsetAt("t", 0, latestTiered), -1)
	})
}

// The leader has only the backfill on its disk. The first remote segment has a timestamp, but not at its start.
func TestRemoteRecordsWithoutTimestampsBeforeARecentOneStayWhenTieredStorageIsDisabled(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
		sent := slices.Concat(c.writeAt(time.UnixMilli(-1), 0, 5), c.writeAt(time.Now(), 5, 195),
			c.writeAt(time.Now().Add(-2*time.Hour), 200, 200))
		c.leadByANewReplica(200)
		c.disableTier()
		c.inSync("t")
		if starts, remote := c.localStarts(), c.offsetAt("t", 0, latestTiered); starts != [3]int64{} || remote >= 0 {
			t.Fatalf("the local logs start at %v, and the last remote offset is %d", starts, remote)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}
