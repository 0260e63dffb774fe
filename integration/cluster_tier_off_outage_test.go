//go:build integration

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Local retention allows no segment to go, so the replicas copy the whole log from broker 1.
func TestDisablingTieredStorageDuringAnOutageLosesNothingAndReportsNoFailedUpload(t *testing.T) {
	for _, fault := range []objectstore.Fault{objectstore.Refuse(), objectstore.Stall()} {
		t.Run(fault.String(), func(t *testing.T) {
			inCluster(t, 1, 0, nil, func(c *cluster) {
				logs := c.keepLogs()
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(1, 2, 3, 4)
				sent := c.recentBetweenOld()
				c.breakBucket(&fault)
				logs.take()
				c.disableTier()
				c.sleep(2 * time.Minute)
				_, warnings := logs.take()
				start := c.offsetAt("t", 0, earliest)
				c.breakBucket(nil)
				c.sleep(2 * time.Minute)
				c.inSync("t")
				expectEqual(t, "the log start offset during the outage", start, 0)
				expectEqual(t, "the local log start offsets", c.localStarts(), [3]int64{0, 0, 0})
				expectEqual(t, "the last remote offset", c.offsetAt("t", 0, latestTiered), -1)
				expectSame(t, c.read("t", 0, 0), sent)
				if text := strings.Join(warnings, ""); strings.Contains(text, "failed to upload segments") {
					t.Errorf("the warnings are:\n%s", text)
				}
			})
		})
	}
}

func TestEnablingTieredStorageAgainDuringASlowLookupRemovesNoRecords(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		sent := c.recentBetweenOld()
		await := c.holdUp(3, objectstore.On(objectstore.OpGet), 8*time.Second)
		c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
		await()
		c.configure(1, "t", "remote.storage.enable=true")
		c.sleep(time.Second)
		expectEqual(t, "the log start offset once it is enabled", c.offsetAt("t", 0, earliest), 0)
		c.sleep(time.Minute)
		if start := c.offsetAt("t", 0, earliest); start != 0 {
			t.Fatalf("a minute later the log starts at %d", start)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// recentBetweenOld writes recent records between old ones, and lets a replica lead that lacks them.
func (c *cluster) recentBetweenOld() []*kgo.Record {
	c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "3600000"}))
	old := time.Now().Add(-2 * time.Hour)
	sent := slices.Concat(c.writeAt(old, 0, 50), c.writeAt(time.Now(), 50, 150), c.writeAt(old, 200, 200))
	c.leadByANewReplica(200)
	return sent
}
