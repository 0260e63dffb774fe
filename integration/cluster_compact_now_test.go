//go:build integration

package integration

import (
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// A follower learns the high watermark of the last write only with its next fetch.
func TestACompactionRightAfterAWriteReachesTheFollowers(t *testing.T) {
	for name, settings := range map[string]map[string]string{
		"local":  {"cleanup.policy": "compact", "remote.storage.enable": "false"},
		"tiered": {"cleanup.policy": "compact", "remote.storage.enable": "true"},
	} {
		t.Run(name, func(t *testing.T) {
			eager := []string{"log.cleaner.backoff.ms=100", "remote.log.manager.task.interval.ms=50"}
			testbed.InCluster(t, 1, 3, eager, func(c *testbed.Cluster) {
				c.Begin(1, 2, 3)
				c.CreateOn([]int{1, 2, 3}, "t", settings)
				c.ProduceBatches("t", 0, 0, 20)
				c.ProduceBatches("t", 0, 0, 20)
				written := c.LocalBytesOfT(1)
				path := view.PathCompaction + "/t"
				if status, body := c.HTTP(1, http.MethodPost, path, ""); status != http.StatusOK {
					c.Fatalf("%d: %s", status, body)
				}
				c.Within(time.Minute, "the passes end", func() bool {
					return !testbed.GetJSON[view.TopicCompaction](c, 1, path).Partitions[0].Waiting
				})
				for id := 1; id <= 3; id++ {
					if left := c.LocalBytesOfT(id); left > written*3/4 {
						c.Errorf("broker %d still has %d of %d bytes", id, left, written)
					}
				}
			})
		})
	}
}
