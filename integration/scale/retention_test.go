//go:build integration

package scale

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// withSevenYears runs a scenario with a topic t whose oldest manifest parts do not fit into the node's memory.
func withSevenYears(t *testing.T, body func(c *Cluster)) {
	Run(t, 1, []string{"firn.tier.fetch.memory.bytes=8388608"}, func(c *Cluster) {
		c.Seed("t", 120, c.Hourly(sevenYears, OldestParts))
		body(c)
	})
}

const allHours = sevenYears * 24

//suite:compat
func TestRetentionReadsNothingWhileNothingIsDue(t *testing.T) {
	byAge, bySize := fmt.Sprint((allHours-10)*hourMillis), fmt.Sprint((allHours-11)*hourlyBytes-hourlyBytes/2)
	for name, test := range map[string]struct{ undoMs, setting, limit string }{
		"by age, hidden":   {"259200000", "retention.ms", byAge},
		"by size, removed": {"0", "retention.bytes", bySize},
	} {
		t.Run(name, func(t *testing.T) {
			withSevenYears(t, func(c *Cluster) {
				c.Must(c.Alter("t", "firn.undo.ms", test.undoMs), c.Alter("t", test.setting, test.limit))
				time.Sleep(11 * time.Minute)
				topic, _ := c.Image().Topic("t")
				for _, partition := range topic.Partitions {
					c.Equal("the log start offset", partition.Tier.VisibleStart(), int64(10*OffsetsPerHour))
				}
				c.Store.TakeUsage()
				time.Sleep(10 * time.Minute)
				c.Equal("reads of manifests", c.Store.TakeUsage().Reads(Manifest).Requests, int64(0))
			})
		})
	}
}

func TestRetentionOfUntieredTopicsContinuesInAnOutage(t *testing.T) {
	withSevenYears(t, func(c *Cluster) {
		const partitions = 5
		c.Create("plain", partitions, "remote.storage.enable=false", "retention.ms=60000")
		c.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Stall()})
		c.Must(c.Alter("t", "retention.ms", fmt.Sprint((allHours-10)*hourMillis)))
		time.Sleep(5 * time.Minute)
		for partition := range int32(partitions) {
			c.Write("plain", partition, "a")
		}
		time.Sleep(5 * time.Minute)
		for _, replica := range c.Inspect().Replicas() {
			if replica.Topic == "plain" {
				c.Equal("the log start offset", replica.LogStart, int64(1))
			}
		}
		c.Bucket.SetRules()
	})
}
