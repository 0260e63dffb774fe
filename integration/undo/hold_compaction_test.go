//go:build integration

package undo

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

func TestAHoldStopsACompactionThatIsUploadingItsResult(t *testing.T) {
	settings := []string{"firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000"}
	testbed.BesideController(t, settings, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(nil))
		c.Configure(4, "t", "firn.remote.roll.ms=2000")
		c.Produce(c.Client(), testbed.Keyed("k=1"), testbed.Keyed("k=2"))
		c.AwaitUploadOfT()
		c.Sleep(10 * time.Second)
		await := c.HoldUp(1, testbed.SegmentPuts(), 20*time.Second)
		c.Configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact")
		await()
		c.Configure(4, "t", "firn.hold=true")
		c.Sleep(time.Minute)
		c.ExpectCommittedWords("a minute into the hold", "k=1 k=2")
		c.Configure(4, "t", "firn.hold=false")
		c.Sleep(time.Minute)
		c.ExpectCommittedWords("after the hold", "k=2")
	})
}
