//go:build integration

package backup

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestRiskCountsRecordsWhoseBackupObjectsAreKnownToBeMissing(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		c.Must(c.Bucket.Delete(c.Ctx(), objects(c, "records")...))
		c.Sleep(15 * time.Minute)
		testbed.ExpectEqual(c.T, "noticed", c.Members[1].Logged("objects of the backup are missing"), true)
		expectRisk(c, "without the objects", 15*time.Minute, time.Hour)
	})
}

func TestObjectsOfAnIdleClusterAreWrittenAgainIfTheBucketLosesThem(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.roll.ms=60000", "firn.tier.gc.grace.ms=60000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 2)
		c.Sleep(20 * time.Minute)
		c.Must(c.Bucket.Delete(c.Ctx(), objects(c, "offsets")...))
		c.Sleep(70 * time.Minute)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		c.ExpectOffset("g", "t", 2)
	})
}

func TestRestoreIgnoresTheOffsetsOfADisabledBackup(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b c")
		c.CommitOffsets("g", "t", 1)
		c.Configure(1, "t", "firn.remote.roll.ms=1000")
		c.Sleep(time.Minute)
		onAllNodes(c, objectstoretest.Rule{When: objectstoretest.On(objectstore.OpDelete), Then: objectstoretest.Refuse()})
		c.SetForAll("firn.backup.interval.ms", "0")
		c.Sleep(aPoint)
		c.CommitOffsets("g", "t", 3)
		c.CommitOffsets("new", "t", 3)
		c.Sleep(10 * time.Minute)
		loseAllDisks(c)
		testbed.ExpectEqual(c.T, "exact", restore(c, firn.RestoreOptions{}).Backup.Exact, false)
		c.ExpectOffset("g", "t", 3)
		c.ExpectOffset("new", "t", 3)
	})
}

func TestRestoreIsExactAfterUploadsWerePaused(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.Sleep(aPoint)
		c.Configure(1, "t", "remote.log.copy.disable=true")
		c.Sleep(time.Minute)
		c.Configure(1, "t", "remote.log.copy.disable=false")
		c.Sleep(2 * aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
	})
}
