//go:build integration

package repair

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/testbed"
)

// The controller makes the same election every five minutes, which may be before the corrupt segment is due for upload.
func TestLocalCorruptionOfALeaderThatIsElectedAgainStopsNoUploads(t *testing.T) {
	testbed.BesideController(t, nil, func(cluster *testbed.Cluster) {
		c := &onDisks{Cluster: cluster}
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{
			"local.retention.ms": "-2", "min.insync.replicas": "2", "remote.copy.lag.ms": "60000",
		}))
		c.SalvageBatches(0, 60)
		c.corrupt(1, 0)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 1)
		c.Eventually("the leader", func() any { return c.LeaderOf("t", 0) }, 2)
		c.Must(c.Elect(kadm.ElectPreferredReplica, "t"))
		testbed.ExpectEqual(c.T, "the remote end offset", c.TierOfT().End, 0)
		c.Sleep(4 * time.Minute)
		if c.TierOfT().End < 54 {
			c.Errorf("broker 2 is intact, but broker %d leads, the bucket ends at offset %d, and health finds%s",
				c.LeaderOf("t", 0), c.TierOfT().End, c.Findings(4))
		}
	})
}
