//go:build integration

package repair

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// With the reserve of 64 KiB, a short disk evicts all of topic t, but only after the store has confirmed the objects.
const shortDisk, almostFullDisk, largeDisk = 135_000, 100_000, 1 << 40

func (c objectCluster) setFreeBytes(free int64, ids ...int) {
	for _, id := range ids {
		c.Member(id).Disks.Files.SetFreeBytes(free)
	}
}

func (c objectCluster) expectNoEviction(ids ...int) {
	c.Helper()
	c.setFreeBytes(shortDisk, ids...)
	c.Sleep(30 * time.Second)
	c.awaitLocalStart(0, ids...)
}

func TestEvictionWaitsWhileItIsNotAllowed(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.Member(3).Settings = []string{"firn.tier.eviction.enable=false"}
		c.Restart(3)
		c.AwaitInSync("t")
		for _, setting := range []string{"remote.log.copy.disable=true", "remote.storage.enable=false"} {
			c.Configure(4, "t", setting, "remote.log.delete.on.disable=true")
			c.Sleep(time.Second)
			c.expectNoEviction(1, 2, 3)
			c.setFreeBytes(largeDisk, 1, 2, 3)
			c.Configure(4, "t", "remote.log.copy.disable=false", "remote.storage.enable=true")
		}
		c.expectNoEviction(3)
		c.setFreeBytes(shortDisk, 1, 2)
		c.awaitLocalStart(300, 1, 2)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestEvictionStopsWhenTheBucketIsTakenOver(t *testing.T) {
	withObjects(t, func(c objectCluster, _ []*kgo.Record) {
		c.Sleep(5 * time.Second)
		c.Voters = []int{5}
		c.Restore(5, firn.RestoreOptions{Force: true, Drill: new(false)})
		c.Voters = []int{4}
		c.Sleep(time.Minute)
		c.expectNoEviction(1, 2)
		c.Restart(3)
		c.expectNoEviction(3)
	})
}

func TestEvictionKeepsTheCopiesOfAMissingObject(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.Sleep(3 * time.Second) // until the followers have rolled at offset 300
		c.Configure(4, "t", "firn.remote.roll.ms=1000")
		resume := c.inject(testbed.SegmentPuts(), objectstoretest.Refuse()) // only the leader rolls before an upload
		for range 2 {
			sent = append(sent, c.ProduceBatches("t", 0, len(sent), 100)...)
			c.Sleep(1500 * time.Millisecond)
		}
		resume()
		c.AwaitUploadOfT()
		end := c.inject(testbed.SegmentPuts(), objectstoretest.Refuse()) // no repair
		c.damage(c.Segments()[4], "missing")
		c.setFreeBytes(shortDisk, 1, 2, 3)
		c.awaitLocalStart(400, 1)
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.setFreeBytes(almostFullDisk, 1, 2, 3)
		c.Sleep(2 * time.Minute)
		c.awaitLocalStart(400, 1)
		c.awaitLocalStart(300, 2, 3) // their segment from there ends at 500
		c.setFreeBytes(shortDisk, 1, 2, 3)
		end()
		c.BreakBucket(nil)
		c.Within(5*time.Minute, "the repaired object is evicted", func() bool { return c.localStart(1) == 500 })
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestEvictionWaitsForAnUnreachableStoreUntilTheDiskIsAlmostFull(t *testing.T) {
	withObjects(t, func(c objectCluster, _ []*kgo.Record) {
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.expectNoEviction(1, 2)
		c.setFreeBytes(almostFullDisk, 2)
		c.Within(2*time.Minute, "the follower evicts", func() bool { return c.localStart(2) == 300 })
		c.awaitLocalStart(0, 1)
	})
}

func TestDisablingTieredStorageKeepsEvictedRecords(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.setFreeBytes(shortDisk, 1, 2, 3)
		c.awaitLocalStart(300, 1, 2, 3)
		c.setFreeBytes(shortDisk, 1, 2, 3) // no room for a download
		c.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		for _, id := range []int{1, 2} {
			c.Stop(id)
			c.setFreeBytes(shortDisk, id) // the stop has emptied the journal
			c.Begin(id)
			c.AwaitInSync("t")
		}
		c.Sleep(time.Minute)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		testbed.ExpectWords(t, c.ExpectHealth(4, "disks_full", "tier_disabling_waits", "topics_untiered"), "are needed",
			"local.retention.ms", "remote.storage.enable=true")

		c.Configure(4, "t", "local.retention.ms=1000")
		c.Within(time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
	})
}

func TestDisablingTieredStorageDownloadsEvictedRecordsOnceThereIsRoom(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.setFreeBytes(shortDisk, 1, 2, 3)
		c.awaitLocalStart(300, 1, 2, 3)
		c.setFreeBytes(almostFullDisk, 1, 2, 3)
		c.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		c.Sleep(time.Minute)
		c.awaitLocalStart(300, 1, 2, 3)
		c.setFreeBytes(largeDisk, 1, 2, 3)
		c.Within(5*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
		c.awaitLocalStart(0, 1, 2, 3)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

// Coordinators must be able to load without the bucket.
func TestEvictionLeavesInternalTopicsOnDisk(t *testing.T) {
	withObjects(t, func(c objectCluster, _ []*kgo.Record) {
		const offsets = "__consumer_offsets"
		c.CommitOffsets("g", "t", 1)
		c.Configure(4, offsets, "remote.storage.enable=true", "firn.remote.roll.ms=1000")
		c.Sleep(time.Minute)
		c.setFreeBytes(almostFullDisk, 1, 2, 3)
		c.awaitLocalStart(300, 1, 2, 3)
		c.Sleep(time.Minute)
		topic, _ := c.Inspect(4).Image().Topic(offsets)
		var uploaded int64
		for number, partition := range topic.Partitions {
			uploaded += partition.Tier.End
			for _, id := range partition.Replicas {
				replica, _ := c.Inspect(int(id)).Replica(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(number)})
				testbed.ExpectEqual(c.T, "the local log start offset", replica.LocalStart, 0)
			}
		}
		if uploaded == 0 {
			c.Error("no committed offset was uploaded")
		}
	})
}

func TestABrokerThatRestartsDuringAnOutageEvictsFromAnAlmostFullDisk(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.Sleep(time.Minute)
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.Restart(2)
		c.expectNoEviction(2)
		c.setFreeBytes(almostFullDisk, 2)
		c.Within(3*time.Minute, "the follower evicts", func() bool { return c.localStart(2) == 300 })
		c.BreakBucket(nil)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

// A replica is replaced only if its disk has room for a second copy, and eviction keeps only a quarter of it free.
func TestEvictionMakesRoomForTheRepairOfAnUntieredLog(t *testing.T) {
	withLocalLogs(t, []int{1, 2, 3}, false, 2, func(c *onDisks) {
		c.CreateOn([]int{1}, "tiered", testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		c.ProduceBatches("tiered", 0, 0, 12_000)
		c.ProduceBatches("t", 0, 60, 9_000)
		c.Sleep(time.Minute)
		c.intact = c.LogOf(1, "t", 0)
		c.Members[1].Disks.Files.SetFreeBytes(int64(len(c.intact)))
		c.Sleep(time.Minute)
		if evictable := len(c.LogOf(1, "tiered", 0)); evictable < len(c.intact)/2 {
			c.Fatalf("only %d bytes can be evicted for a log of %d", evictable, len(c.intact))
		}
		c.corrupt(1, 0)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 1)
		c.Within(5*time.Minute, "the log is repaired", func() bool { return bytes.Equal(c.LogOf(1, "t", 0), c.intact) })
	})
}
