//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// History 20: the bucket is away while B restarts. B serves what is local.
func TestTheBucketIsAwayWhileANodeRestarts(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := c.ProduceBatches("events", 0, 0, 600)
		leader := c.LeaderOf("events", 0)
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse)
		c.Crash(machine.LoseSome, leader)
		begun := time.Now()
		c.Begin(leader)
		if took := time.Since(begun); took > 15*time.Second {
			t.Errorf("without the bucket a node takes %v to start", took)
		}
		testbed.ExpectSame(t, c.ReadTo("events", 0, 0, int64(len(sent))), sent)
		sent = append(sent, c.ProduceBatches("events", 0, 600, 100)...)
		c.BreakBucket(nil)
		testbed.ExpectSame(t, c.ReadTo("events", 0, 0, int64(len(sent))), sent)
	})
}
