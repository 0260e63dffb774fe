//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// disableTierWithALaggingReplica stops both replicas while tiered storage is being disabled. Broker 1 and the bucket
// have all 600 records, and broker 2 has the first 300.
func disableTierWithALaggingReplica(c *testbed.Cluster) []*kgo.Record {
	c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "1"}))
	sent := c.ProduceBatches("t", 0, 0, 300)
	c.Stop(2)
	sent = append(sent, c.ProduceBatches("t", 0, 300, 300)...)
	c.Within(time.Minute, "all records are uploaded", func() bool { return c.TierOfT().End == 600 })
	c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
	c.Sleep(time.Minute)
	c.Stop(1)
	return sent
}

func electTheLaggingReplica(c *testbed.Cluster) {
	c.Begin(2)
	c.Sleep(20 * time.Second)
	c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
	c.Sleep(20 * time.Second)
}

func TestAnUncleanElectionWhileTieredStorageIsDisabledKeepsTheRecordsOfTheFormerLeader(t *testing.T) {
	for _, outage := range []bool{false, true} {
		t.Run(fmt.Sprint("outage=", outage), func(t *testing.T) {
			testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
				sent := disableTierWithALaggingReplica(c)
				if outage {
					c.BreakBucket(new(objectstore.Refuse()))
				}
				electTheLaggingReplica(c)
				c.Begin(1)
				c.Sleep(time.Minute)
				c.BreakBucket(nil)
				c.Sleep(time.Minute)
				sent = append(sent, c.ProduceBatches("t", 0, 600, 20)...)
				c.Sleep(time.Hour)
				testbed.ExpectEqual(t, "remote segments", c.TierOfT().Segments, 0)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The elected replica discards its log, which ends below the remote end, so only the bucket has the records.
func TestEnablingTieredStorageAgainKeepsTheRecordsAfterAnUncleanElectionWithALostDisk(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		sent := disableTierWithALaggingReplica(c)
		c.Wipe(1)
		electTheLaggingReplica(c)
		c.Configure(2, "t", "remote.storage.enable=true")
		c.Begin(1)
		c.Sleep(time.Hour)
		testbed.ExpectEqual(t, "log start offset", c.OffsetAt("t", 0, testbed.Earliest), 0)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}
