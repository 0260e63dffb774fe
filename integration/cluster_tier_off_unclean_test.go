//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/tiering/objectstore"
)

// disableTierWithALaggingReplica stops both replicas while tiered storage is being disabled. Broker 1 and the bucket
// have all 600 records, and broker 2 has the first 300.
func (c *cluster) disableTierWithALaggingReplica() []*kgo.Record {
	c.createOn([]int{1, 2}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "1"}))
	sent := c.batches("t", 0, 0, 300)
	c.stop(2)
	sent = append(sent, c.batches("t", 0, 300, 300)...)
	c.within(time.Minute, "all records are uploaded", func() bool { return c.tierOfT().End == 600 })
	c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
	c.sleep(time.Minute)
	c.stop(1)
	return sent
}

func (c *cluster) electTheLaggingReplica() {
	c.begin(2)
	c.sleep(20 * time.Second)
	must(c.t, c.elect(kadm.ElectLiveReplica, "t"))
	c.sleep(20 * time.Second)
}

func TestAnUncleanElectionWhileTieredStorageIsDisabledKeepsTheRecordsOfTheFormerLeader(t *testing.T) {
	for _, outage := range []bool{false, true} {
		t.Run(fmt.Sprint("outage=", outage), func(t *testing.T) {
			besideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
				sent := c.disableTierWithALaggingReplica()
				if outage {
					c.breakBucket(new(objectstore.Refuse()))
				}
				c.electTheLaggingReplica()
				c.begin(1)
				c.sleep(time.Minute)
				c.breakBucket(nil)
				c.sleep(time.Minute)
				sent = append(sent, c.batches("t", 0, 600, 20)...)
				c.sleep(time.Hour)
				expectEqual(t, "remote segments", c.tierOfT().Segments, 0)
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

// The elected replica discards its log, which ends below the remote end, so only the bucket has the records.
func TestEnablingTieredStorageAgainKeepsTheRecordsAfterAnUncleanElectionWithALostDisk(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		sent := c.disableTierWithALaggingReplica()
		c.wipe(1)
		c.electTheLaggingReplica()
		c.configure(2, "t", "remote.storage.enable=true")
		c.begin(1)
		c.sleep(time.Hour)
		expectEqual(t, "log start offset", c.offsetAt("t", 0, earliest), 0)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}
