//go:build integration

package integration

import (
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// A follower learns the high watermark of the last write only with its next fetch.
func TestACompactionRightAfterAWriteReachesTheFollowers(t *testing.T) {
	for name, settings := range map[string]map[string]string{
		"local":  {"cleanup.policy": "compact", "remote.storage.enable": "false"},
		"tiered": {"cleanup.policy": "compact", "remote.storage.enable": "true"},
	} {
		t.Run(name, func(t *testing.T) {
			eager := []string{"log.cleaner.backoff.ms=100", "remote.log.manager.task.interval.ms=50"}
			inCluster(t, 1, 3, eager, func(c *cluster) {
				c.begin(1, 2, 3)
				c.createOn([]int{1, 2, 3}, "t", settings)
				c.batches("t", 0, 0, 20)
				c.batches("t", 0, 0, 20)
				written := c.localBytesOfT(1)
				path := view.PathCompaction + "/t"
				if status, body := c.send(1, http.MethodPost, path, ""); status != http.StatusOK {
					c.t.Fatalf("%d: %s", status, body)
				}
				c.within(time.Minute, "the passes end", func() bool {
					return !shown[view.TopicCompaction](c, 1, path).Partitions[0].Waiting
				})
				for id := 1; id <= 3; id++ {
					if left := c.localBytesOfT(id); left > written*3/4 {
						c.t.Errorf("broker %d still has %d of %d bytes", id, left, written)
					}
				}
			})
		})
	}
}
