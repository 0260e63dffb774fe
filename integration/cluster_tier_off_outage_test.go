//go:build integration

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Local retention allows no segment to go, so the replicas copy the whole log from broker 1.
func TestDisablingTieredStorageDuringAnOutageLosesNothingAndReportsNoFailedUpload(t *testing.T) {
	for _, fault := range []objectstore.Fault{objectstore.Refuse(), objectstore.Stall()} {
		t.Run(fault.String(), func(t *testing.T) {
			testbed.InCluster(t, 1, 0, nil, func(c *testbed.Cluster) {
				logs := keepLogs(c)
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(1, 2, 3, 4)
				sent := recentBetweenOld(c)
				c.BreakBucket(&fault)
				logs.take()
				disableTier(c)
				c.Sleep(2 * time.Minute)
				_, warnings := logs.take()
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

func TestEnablingTieredStorageAgainDuringASlowLookupRemovesNoRecords(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		sent := recentBetweenOld(c)
		await := c.HoldUp(3, objectstore.On(objectstore.OpGet), 8*time.Second)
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
