//go:build integration

package restore

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/owner"
)

// withUploadingCluster runs a scenario on three brokers and a controller. Topic t has a=1 in the bucket.
func withUploadingCluster(t *testing.T, body func(c *testbed.Cluster)) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		upload(c, "a=1")
		c.Sleep(10 * time.Second)
		body(c)
	})
}

// goBack uploads b=2, crashes all nodes, and starts the given ones from disk snapshots that lack it. No checkpoint is
// written in between.
func goBack(c *testbed.Cluster, ids ...int) {
	snapshots := map[int]*machine.Disks{}
	for _, id := range ids {
		snapshots[id] = c.Members[id].Disks.Clone(machine.LoseNothing, c.Random)
	}
	upload(c, "b=2")
	c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
	for id, disks := range snapshots {
		c.Members[id].Disks = disks
	}
	c.Begin(1, 2, 3, 4)
}

// expectNeverAhead checks the health for a minute, and then that uploads continue.
func expectNeverAhead(c *testbed.Cluster) {
	c.Helper()
	for range 12 {
		if found := c.Findings(4); strings.Contains(found, "bucket_ahead") {
			c.Fatalf("health finds: %s", found)
		}
		c.Sleep(5 * time.Second)
	}
	upload(c, "z=9")
}

func TestOwnershipReportsClusterSnapshotsThatLackOneUpload(t *testing.T) {
	withUploadingCluster(t, func(c *testbed.Cluster) {
		goBack(c, 1, 2, 3, 4)
		unchanged := expectUnchanged(c)
		c.Sleep(3 * time.Minute)
		testbed.ExpectWords(t, c.Findings(1), "critical bucket_ahead")
		write(c, "c=3") // it reuses the offset, which must not clear the finding
		c.Stop(1, 2, 3, 4)
		c.Begin(1, 2, 3, 4)
		c.Sleep(3 * time.Minute)
		testbed.ExpectWords(t, c.Findings(1), "critical bucket_ahead")
		unchanged()

		c.RestoreOnNode4()
		c.ExpectCommittedWords("after a restore", "a=1 b=2")
	})
}

func TestOwnershipReportsClusterSnapshotsOfABusyPartition(t *testing.T) {
	withUploadingCluster(t, func(c *testbed.Cluster) {
		upload(c, "a=2") // it must reserve no id for the next upload
		c.Sleep(time.Second)
		goBack(c, 1, 2, 3, 4)
		c.Sleep(time.Minute)
		testbed.ExpectWords(t, c.Findings(1), "critical bucket_ahead")
	})
}

func TestOwnershipAdoptionContinuesFromClusterSnapshots(t *testing.T) {
	withUploadingCluster(t, func(c *testbed.Cluster) {
		goBack(c, 1, 2, 3, 4)
		c.Sleep(time.Minute)
		c.Stop(3)
		report := c.Adopt(3, restore.AdoptOptions{Execute: true})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 2}}; !slices.Equal(report.Abandoned, want) {
			t.Errorf("the adoption reports %+v", report)
		}
		c.Begin(3)
		c.Sleep(3 * time.Minute)
		expectNeverAhead(c)
		c.ExpectCommittedWords("after the adoption", "a=1 z=9")
	})
}

func TestOwnershipAcceptsOneBrokerFromASnapshot(t *testing.T) {
	withUploadingCluster(t, func(c *testbed.Cluster) {
		goBack(c, c.LeaderOf("t", 0))
		expectNeverAhead(c)
	})
}

// The uploads are stored but seem to fail, so their ids are first reserved and later garbage.
//
//suite:compat
func TestOwnershipAcceptsUncommittedUploadsAfterCrashes(t *testing.T) {
	withUploadingCluster(t, func(c *testbed.Cluster) {
		for id := 1; id <= 3; id++ {
			c.Members[id].Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.LoseAnswer()})
		}
		write(c, "b=2")
		for range 10 {
			c.Sleep(time.Minute)
			c.Crash(machine.LoseAllUnsynced, 4) // it has no log
			c.Begin(4)
			c.Sleep(10 * time.Second)
			if found := c.Findings(4); strings.Contains(found, "bucket_ahead") {
				c.Fatalf("health finds: %s", found)
			}
		}
		if segments := c.Segments(); len(segments) < 2 || c.TierOfT().End != 1 {
			c.Fatalf("the remote end is %d, and the bucket has %q", c.TierOfT().End, segments)
		}
	})
}
