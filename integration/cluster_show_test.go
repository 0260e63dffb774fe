//go:build integration

package integration

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// Whichever node is asked, it shows of the tier what is true: it asks those that know.
func TestEachNodeShowsTheWholeTier(t *testing.T) {
	settings := []string{"firn.tier.gc.grace.ms=3600000", "firn.tier.undo.ms=0"}
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(nil))
		c.CreateTopic("trimmed", 1, testbed.Tiered(nil))
		for partition := range int32(3) {
			c.ProduceBatches("events", partition, 0, 300+100*int(partition))
		}
		c.ProduceBatches("trimmed", 0, 0, 600)
		eventually(c.Clients, "history is in the bucket, and not on the disks", func() bool {
			for _, p := range testbed.GetJSON[view.TierStatus](c, 1, view.PathTier).Partitions {
				if p.Segments == 0 || p.LocalStart == 0 {
					return false
				}
			}
			return true
		})
		trimmed := kadm.Offsets{}
		trimmed.AddOffset("trimmed", 0, 400, -1)
		testbed.Must(t, testbed.Try(c.Admin().DeleteRecords(c.Ctx(), trimmed)).OrFail(t).Error())
		c.Sleep(time.Minute)

		led := map[int32]bool{}
		for _, id := range c.Running() {
			status := testbed.GetJSON[view.TierStatus](c, id, view.PathTier)
			if int(status.Broker) != id || len(status.Partitions) != 4 {
				t.Fatalf("node %d shows %+v", id, status)
			}
			for _, p := range status.Partitions[:3] {
				led[p.Leader] = true
				end := int64(300 + 100*p.Partition)
				if p.HighWatermark != end || p.LogStart != 0 || p.LocalStart <= 0 || p.LocalStart > p.End || p.LocalBytes < 0 {
					t.Errorf("node %d shows %+v", id, p)
				}
				if p.LogEnd != end || p.UploadLagBytes < 0 {
					t.Errorf("node %d does not show what only the leader knows: %+v", id, p)
				}
			}
			var pin view.Pin
			code, body := c.HTTP(id, http.MethodPost, view.PathPins+view.ReadsAllFormats, `{"topic":"events"}`)
			testbed.Must(t, json.Unmarshal([]byte(body), &pin))
			if code != http.StatusOK || len(pin.Partitions) != 3 {
				t.Fatalf("node %d answers %d: %s", id, code, body)
			}
			for _, p := range pin.Partitions {
				if end := int64(300 + 100*p.Partition); p.HighWatermark != end || p.LastStableOffset != end || p.LogStart != 0 {
					t.Errorf("node %d pins %+v", id, p)
				}
			}
			if garbage := testbed.GetJSON[view.Garbage](c, id, view.PathGarbage); garbage.Grace == 0 || garbage.At == 0 {
				t.Errorf("node %d shows the garbage %+v", id, garbage)
			}
		}
		if len(led) != 3 {
			t.Errorf("the leaders are %v", led)
		}
		hideLeader(c)
	})
}

// hideLeader cuts a leader off. The others say that they do not know what it has.
func hideLeader(c *testbed.Cluster) {
	c.Helper()
	leader := c.LeaderOf("events", 0)
	c.Cut(leader)
	status := testbed.GetJSON[view.TierStatus](c, c.Others(leader)[0], view.PathTier)
	for _, p := range status.Partitions {
		if known := p.HighWatermark >= 0; known == (int(p.Leader) == leader) {
			c.Errorf("while node %d is cut off: %+v", leader, p)
		}
	}
	c.Heal()
}
