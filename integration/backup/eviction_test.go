//go:build integration

package backup

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const smallDisk = 8 << 20

// writeTwiceTheDisk writes 160 KB/s to topic t, and expects that no write waits for long.
func writeTwiceTheDisk(c *testbed.Cluster) {
	c.Helper()
	const recordBytes = 32 << 10
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	for i := range 2 * smallDisk / recordBytes {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		err := client.ProduceSync(ctx, testbed.Numbered("t", 0, i, 1, recordBytes)...).FirstErr()
		cancel()
		if err != nil {
			c.Fatalf("writes stop after %d bytes, with %d remote segments: %v%s", i*recordBytes, len(c.Segments()), err, c.Findings(1))
		}
		time.Sleep(200 * time.Millisecond)
	}
	testbed.ExpectEqual(c.T, "rejected writes", metric(c, "firn_storage_reserve_refusals_total"), 0)
}

func setFreeBytes(c *testbed.Cluster, free int64, ids ...int) {
	for _, id := range ids {
		c.Members[id].Disks.Files.SetFreeBytes(free)
	}
}

func TestEvictionKeepsFollowersWithLessRoomThanTheirLeaderInSync(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "retention.ms=-1")
		setFreeBytes(c, smallDisk, c.Others(c.LeaderOf("t", 0))...)
		writeTwiceTheDisk(c)
	})
}

//suite:compat
func TestEvictionKeepsUpWhileAnotherPartitionIsOffline(t *testing.T) {
	for _, intervalMs := range []string{"0", "5000"} {
		t.Run("interval "+intervalMs, func(t *testing.T) { besideAnOfflinePartition(t, intervalMs) })
	}
}

func besideAnOfflinePartition(t *testing.T, intervalMs string) {
	inCluster(t, 3, []string{"firn.backup.interval.ms=" + intervalMs}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"remote.storage.enable": "true"})
		c.CreateOn([]int{3}, "alone", map[string]string{"remote.storage.enable": "true"})
		setFreeBytes(c, smallDisk, 1, 2)
		writeTwiceTheDisk(c)
		c.Stop(3)
		writeTwiceTheDisk(c)
	})
}

//suite:compat
func TestEvictionKeepsUpAfterARestore(t *testing.T) {
	onOneAndThree(t, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "retention.ms=-1")
		setFreeBytes(c, smallDisk, c.Voters...)
		writeTwiceTheDisk(c)
		c.Sleep(aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		c.Sleep(time.Minute)
		setFreeBytes(c, smallDisk, c.Voters...)
		writeTwiceTheDisk(c)
	})
}

func TestEvictionEndsTheCopyLagOnAShortDisk(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "retention.ms=-1", "remote.copy.lag.ms=3600000")
		setFreeBytes(c, smallDisk, 1)
		writeTwiceTheDisk(c)
	})
}

func TestEvictionFreesADiskWithoutAFreeByte(t *testing.T) {
	for name, segments := range map[string]string{"sealed": "internal.segment.bytes=20000", "active": "segment.bytes=1073741824"} {
		t.Run(name, func(t *testing.T) {
			if name == "active" {
				if defect.Expect(t, "sealing a segment needs room for its indexes",
					`none of \d+ bytes is evicted.* disks_full`) {
					return
				}
			}
			inCluster(t, 1, nil, func(c *testbed.Cluster) {
				create(c, "t", 1, segments)
				c.ProduceBatches("t", 0, 0, 2000)
				c.Sleep(time.Minute)
				before := c.LocalBytesOfT(1)
				setFreeBytes(c, 0, 1)
				c.Sleep(5 * time.Minute)
				if c.LocalBytesOfT(1) >= before {
					c.Errorf("none of %d bytes is evicted%s", before, c.Findings(1))
				}
			})
		})
	}
}

// The store fails only for the objects of the older topic, so its local segments may be the only readable copy.
func TestEvictionPrefersSegmentsWhoseObjectsAreConfirmed(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		for _, topic := range []string{"old", "t"} {
			create(c, topic, 1, "internal.segment.bytes=20000")
			c.ProduceBatches(topic, 0, 0, 6000)
			c.Sleep(time.Minute)
		}
		old, other := len(c.LogOf(1, "old", 0)), c.LocalBytesOfT(1)
		onAllNodes(c, objectstoretest.Rule{When: objectstoretest.KeyContains(c.PrefixOf("old")), Then: objectstoretest.Refuse()})
		setFreeBytes(c, int64(old+other)/4, 1)
		c.Sleep(5 * time.Minute)
		if c.LocalBytesOfT(1) == other {
			c.Error("a short disk evicts nothing of the topic whose objects are readable")
		}
		setFreeBytes(c, 100_000, 1)
		c.Sleep(5 * time.Minute)
		if left := len(c.LogOf(1, "old", 0)); left < old && c.LocalBytesOfT(1) > other/2 {
			c.Errorf("%d bytes with unreadable objects are evicted, while %d of %d with readable ones stay", old-left, c.LocalBytesOfT(1), other)
		}
	})
}
