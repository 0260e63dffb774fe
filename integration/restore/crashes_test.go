//go:build integration

package restore

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// crashOften crashes node 4, which has no log, after each pause. It must never find the bucket ahead.
func crashOften(c *testbed.Cluster, times int, pause time.Duration) {
	c.Helper()
	for i := range times {
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Begin(4)
		c.Sleep(10 * time.Second)
		if found := c.Findings(4); strings.Contains(found, "bucket_ahead") {
			c.Fatalf("after crash %d, health finds: %s", i+1, found)
		}
		c.Sleep(pause)
	}
}

// The uploads are stored but seem to fail. Their ids become garbage, and are then collected.
func TestOwnershipAcceptsCrashesWhileReservationsExpire(t *testing.T) {
	settings := []string{"firn.tier.roll.ms=2000", "firn.tier.reservation.ms=40000", "firn.tier.upload.deadline.ms=20000"}
	testbed.BesideController(t, settings, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		upload(c, "a=1")
		for id := 1; id <= 3; id++ {
			c.Members[id].Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.LoseAnswer()})
		}
		write(c, "b=2")
		crashOften(c, 8, 15*time.Second)
		testbed.ExpectEqual(t, "remote end", c.TierOfT().End, 1)
	})
}

// The cluster was down long enough for an operator to restore it, but then it comes back.
func TestOwnershipAcceptsCrashedNodesAfterATakeBack(t *testing.T) {
	testbed.BesideController(t, []string{"firn.backup.interval.ms=5000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		write(c, "a=1")
		c.Sleep(time.Minute)
		cluster := c.ClusterID()
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		cfg, deps := c.NewHost("spare", c.Bucket).Setup()
		testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{Force: true})).OrFail(t)
		testbed.ExpectEqual(t, "converted segments", len(c.Segments()), 1)
		c.Begin(1, 2, 3, 4)
		c.Sleep(time.Minute)
		successor := testbed.Try(checkpoint.Owner(c.Ctx(), c.Bucket, cluster)).OrFail(t)
		c.Adopt(3, restore.AdoptOptions{TakeBack: successor, Execute: true})
		c.Sleep(2 * time.Minute)
		crashOften(c, 1, 0)
	})
}

// The snapshots have the records of the upload that they lack. The controller has no log, so it cannot know that.
//
//suite:compat
func TestOwnershipAdoptionKeepsTheRecordsThatTheSnapshotsHave(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=120000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		upload(c, "a=1")
		write(c, "b=2")
		c.Sleep(100 * time.Second)
		snapshots := map[int]*machine.Disks{}
		for id := 1; id <= 4; id++ {
			snapshots[id] = c.Members[id].Disks.Clone(machine.LoseNothing, c.Random)
		}
		c.AwaitUploadOfT()
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		for id, disks := range snapshots {
			c.Members[id].Disks = disks
		}
		c.Begin(1, 2, 3, 4)
		c.Sleep(time.Minute)
		testbed.ExpectWords(t, c.Findings(4), "critical bucket_ahead")
		c.Stop(3)
		c.Adopt(3, restore.AdoptOptions{Execute: true})
		c.Begin(3)
		c.Sleep(3 * time.Minute)
		expectNeverAhead(c)
		c.ExpectCommittedWords("after the adoption", "a=1 b=2 z=9")
	})
}
