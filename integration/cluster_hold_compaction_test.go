//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"
)

func TestAHoldStopsACompactionThatIsUploadingItsResult(t *testing.T) {
	for _, level := range []int{8, 9} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			settings := []string{
				fmt.Sprint("firn.initial.version=", level), "firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000",
			}
			besideController(t, settings, func(c *cluster) {
				c.createOn([]int{1, 2}, "t", tiered(nil))
				c.configure(4, "t", "firn.remote.roll.ms=2000")
				c.produce(c.client(), keyed("k=1"), keyed("k=2"))
				c.awaitUploadOfT()
				c.sleep(10 * time.Second)
				await := c.holdUp(1, segmentPuts(), 20*time.Second)
				c.configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact")
				await()
				c.configure(4, "t", "firn.hold=true")
				c.sleep(time.Minute)
				c.expectCommittedWords("a minute into the hold", "k=1 k=2")
				c.configure(4, "t", "firn.hold=false")
				c.sleep(time.Minute)
				c.expectCommittedWords("after the hold", "k=2")
			})
		})
	}
}
