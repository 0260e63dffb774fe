//go:build integration

package repair

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
)

// hasOnDisk reports whether any directory of the brokers has a value.
func (c *onDisks) hasOnDisk(value []byte, ids ...int) bool {
	return slices.ContainsFunc(ids, func(id int) bool {
		return slices.ContainsFunc(c.FoldersNamed(id, "t"), func(folder string) bool {
			return bytes.Contains(c.LogIn(id, folder), value)
		})
	})
}

func TestLocalCorruptionOfEveryReplicaKeepsTheFilesWithoutRoomForACopy(t *testing.T) {
	withLocalLogs(t, []int{1, 2}, false, 1, func(c *onDisks) {
		for id := 1; id <= 2; id++ {
			c.Members[id].Disks.Files.SetFreeBytes(120_000) // of which 65 536 are the reserve
		}
		c.corrupt(1, 0)
		c.corrupt(2, 18)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 2)
		c.FetchAt(1, "", 0)
		c.Sleep(time.Minute)
		for _, sent := range c.sent {
			if !c.hasOnDisk(sent.Value, 1, 2) {
				c.Errorf("the last intact copy of offset %d was deleted", sent.Offset)
			}
		}
	})
}

func TestLocalCorruptionOfBothReplicasDoesNotStopWritesForGood(t *testing.T) {
	withLocalLogs(t, []int{1, 2}, false, 2, func(c *onDisks) {
		c.corrupt(1, 0)
		c.corrupt(2, 18)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 2)
		c.FetchAt(1, "", 0)
		c.Sleep(3 * time.Minute)
		c.keepsISR(2, time.Second)
	})
}

func TestLocalSegmentThatIsMissingAtTheStartKeepsTheLastCopyOfAnEarlierOne(t *testing.T) {
	withLocalLogs(t, []int{1}, true, 1, func(c *onDisks) {
		c.Stop(1)
		c.PutObject(slices.Min(c.Segments()), []byte("truncated"))
		c.Must(c.Members[1].Disks.Files.Remove(c.segment(1, 18)))
		c.Begin(1)
		c.Sleep(30 * time.Second)
		if !c.hasOnDisk(c.sent[0].Value, 1) && len(c.FetchAt(1, "", 0).RecordBatches) == 0 {
			c.Error("the last intact copy of offset 0 was deleted")
		}
	})
}

func TestLocalSegmentWithAFlippedLeaderEpochIsNotUploadedAsItIs(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.SalvageTopic())
		c.SalvageBatches(0, 60)
		c.Stop(1)
		c.FlipByteOfT(1, 15)
		c.Begin(1)
		c.AwaitISR("t", 1)
		c.Configure(4, "t", "remote.log.copy.disable=false")
		c.Sleep(2 * time.Minute)
		if got := record.Batch(c.FetchAt(1, "", 0).RecordBatches); len(got) > 0 && got.LeaderEpoch() != 0 {
			c.Errorf("offset 0 is served with leader epoch %d, and health finds %s", got.LeaderEpoch(), c.Findings(4))
		}
	})
}

func TestLocalSegmentThatIsUploadedAndCorruptIsSearchedByTimeInTheBucket(t *testing.T) {
	withLocalLogs(t, []int{1}, true, 1, func(c *onDisks) {
		c.SalvageBatches(60, 12)
		c.Sleep(time.Second)
		timestamp := c.SalvageBatches(72, 20)[0].Timestamp.UnixMilli()
		c.Within(5*time.Minute, "the segments are uploaded", func() bool { return c.TierOfT().End >= 90 })
		c.PutObject(slices.Min(c.Segments()), []byte("truncated")) // so the local segments stay
		c.corrupt(1, 72)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 1)
		testbed.ExpectEqual(c.T, "offset", c.OffsetAt("t", 0, timestamp), 72)
	})
}

func TestLocalCorruptionOfAFollowersCompactedLogStopsNoWrites(t *testing.T) {
	withLocalLogs(t, []int{1, 2}, false, 2, func(c *onDisks) {
		c.corrupt(2, 0)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 1)
		c.Configure(4, "t", "cleanup.policy=compact")
		c.keepsISR(2, time.Minute)
	})
}
