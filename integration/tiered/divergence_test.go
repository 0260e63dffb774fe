//go:build integration

package tiered

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// electOutdated elects the only running replica of topic t through unclean.leader.election.enable. Without the
// backup, that needs no bucket and reuses offsets, so logs can diverge from the bucket.
func electOutdated(c *testbed.Cluster, broker int) {
	c.Helper()
	c.Configure(4, "t", "unclean.leader.election.enable=true")
	c.AwaitISR("t", int32(broker))
	c.Configure(4, "t", "unclean.leader.election.enable=false")
	c.Sleep(20 * time.Second)
}

// electDiverged elects broker 1, which has other records than the bucket from offset 20, and no leader from which it
// could learn that. before runs while broker 2 still leads, and after runs before the records are compared.
func electDiverged(t *testing.T, before, after func(c *testbed.Cluster)) {
	settings := []string{"firn.tier.roll.ms=2000", "firn.tier.undo.ms=3600000", testbed.NoBackup}
	testbed.BesideController(t, settings, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1", "local.retention.ms": "1"}))
		elect := func(broker int) {
			c.Begin(broker)
			c.Sleep(10 * time.Minute)
			electOutdated(c, broker)
		}
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(time.Minute)
		c.Stop(2)
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.ProduceBatches("t", 0, 1000, 20)
		c.Sleep(time.Minute)
		c.Stop(1)
		elect(2)
		sent = append(sent, c.ProduceBatches("t", 0, 20, 20)...)
		c.Stop(2)
		elect(1)
		c.ProduceBatches("t", 0, 2000, 20)
		c.Stop(1)
		c.BreakBucket(nil)
		elect(2)
		c.Within(time.Minute, "all records are uploaded", func() bool { return c.TierOfT().End == 40 })
		before(c)
		c.Stop(2)

		elect(1)
		after(c)
		testbed.ExpectSame(c.T, c.Read("t", 0, 0), sent)
	})
}

//suite:compat
func TestDivergedLogIsKeptByLocalRetention(t *testing.T) {
	electDiverged(t, func(*testbed.Cluster) {}, func(c *testbed.Cluster) {
		folders := c.LostFolders(1)
		for _, key := range []string{"key 1000", "key 2019"} {
			if len(folders) != 1 || !bytes.Contains(c.LogIn(1, folders[0]), []byte(key)) {
				c.Errorf("the leader has discarded the committed record %q without a copy in %v", key, folders)
			}
		}
	})
}

//suite:compat
func TestDivergedLogKeepsHiddenRecordsUntilElection(t *testing.T) {
	electDiverged(t, func(c *testbed.Cluster) { c.Must(c.DeleteBelow(40)) }, func(c *testbed.Cluster) {
		_, err := c.UndoRecords()
		c.Must(err)
	})
}

//suite:compat
func TestDivergedLogDoesNotBringBackErasedKey(t *testing.T) {
	electDiverged(t, func(c *testbed.Cluster) {
		if status, body := c.HTTP(4, http.MethodPost, view.PathErase+"/t?format=text", "key 2005"); status != http.StatusOK {
			c.Fatal(status, body)
		}
		c.Sleep(time.Minute)
	}, func(c *testbed.Cluster) {
		if folders := c.LostFolders(1); len(folders) > 0 {
			c.Errorf("the erased key was copied to %v", folders)
		}
	})
}

func TestDivergedLogIsRequiredForShortLeaderToReportLoss(t *testing.T) {
	for name, own := range map[string]int{"behind": 0, "diverged": 10} {
		t.Run(name, func(t *testing.T) {
			testbed.BesideController(t, []string{"firn.tier.roll.ms=2000", testbed.NoBackup}, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
				elect := func(broker int) {
					c.Begin(broker)
					electOutdated(c, broker)
				}
				sent := c.ProduceBatches("t", 0, 0, 20)
				c.Sleep(time.Minute)
				c.Stop(2)
				c.BreakBucket(new(objectstoretest.Refuse()))
				c.ProduceBatches("t", 0, 1000, own)
				c.Stop(1)
				c.BreakBucket(nil)
				elect(2)
				sent = append(sent, c.ProduceBatches("t", 0, 20, 20)...)
				c.Within(3*time.Minute, "all records are uploaded", func() bool { return c.TierOfT().End == 40 })
				c.Stop(2)
				elect(1)
				testbed.ExpectSame(c.T, c.Read("t", 0, 0), sent)
				if found := c.Findings(4); strings.Contains(found, "records_lost") != (own > 0) {
					c.Errorf("%d committed records are lost, and health reports: %s", own, found)
				}
			})
		})
	}
}

// Unclean elections go back and forth, so that a replica has other records than the bucket at the same offsets. It
// discards them when it leads, also if the bucket's records are of leader epoch 0.
//
// Unclean election and tiered storage: uploaded records are kept. A leader discards any different records that it has
// at those offsets.
func TestDivergedLogOfLeaderYieldsToBucket(t *testing.T) {
	for name, restarts := range map[string]bool{"of epoch 0": false, "of a later epoch": true} {
		t.Run(name, func(t *testing.T) {
			testbed.BesideController(t, []string{testbed.NoBackup}, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{
					"unclean.leader.election.enable": "true", "local.retention.ms": "-2",
				}))
				leads := func(id int) {
					c.Within(time.Minute, "the one that runs leads", func() bool { return c.LeaderOf("t", 0) == id })
				}
				c.Stop(2)
				if restarts {
					c.Restart(1)
					leads(1)
				}
				refuse := objectstoretest.Refuse()
				c.BreakBucket(&refuse)
				first := c.ProduceBatches("t", 0, 0, 300)
				c.Stop(1)
				c.Begin(2)
				leads(2)
				c.ProduceBatches("t", 0, 1000, 400)
				c.Stop(2)
				c.BreakBucket(nil)
				c.Begin(1)
				leads(1)
				c.Sleep(time.Minute)
				remote := c.OffsetAt("t", 0, testbed.LatestTiered) + 1
				c.Stop(1)
				c.Begin(2)
				leads(2)
				got := c.ReadTo("t", 0, 0, remote)
				if remote == 0 || string(got[0].Key) != string(first[0].Key) {
					t.Errorf("the bucket has %q at offset 0, and all below %d. The leader gives %q", first[0].Key, remote, got[0].Key)
				}
			})
		})
	}
}
