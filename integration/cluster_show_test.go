//go:build integration

package integration

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
)

// shown reads a document of a node's HTTP API.
func shown[T any](c *cluster, id int, path string) (document T) {
	c.t.Helper()
	status, body := c.get(id, path)
	if status != http.StatusOK {
		c.t.Fatalf("node %d answers %s with %d: %s", id, path, status, body)
	}
	must(c.t, json.Unmarshal([]byte(body), &document))
	return document
}

// Whichever node is asked, it shows of the tier what is true: it asks those that know.
func TestEachNodeShowsTheWholeTier(t *testing.T) {
	settings := []string{"firn.tier.gc.grace.ms=3600000", "firn.tier.undo.ms=0"}
	inCluster(t, 1, 3, settings, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 3, tiered(nil))
		c.createTopic("trimmed", 1, tiered(nil))
		for partition := range int32(3) {
			c.batches("events", partition, 0, 300+100*int(partition))
		}
		c.batches("trimmed", 0, 0, 600)
		c.eventually("history is in the bucket, and not on the disks", func() bool {
			for _, p := range shown[view.TierStatus](c, 1, view.PathTier).Partitions {
				if p.Segments == 0 || p.LocalStart == 0 {
					return false
				}
			}
			return true
		})
		trimmed := kadm.Offsets{}
		trimmed.AddOffset("trimmed", 0, 400, -1)
		must(t, try(c.admin().DeleteRecords(c.context(), trimmed)).orFail(t).Error())
		c.sleep(time.Minute)

		led := map[int32]bool{}
		for _, id := range c.running() {
			status := shown[view.TierStatus](c, id, view.PathTier)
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
			code, body := c.send(id, http.MethodPost, view.PathPins+view.ReadsAllFormats, `{"topic":"events"}`)
			must(t, json.Unmarshal([]byte(body), &pin))
			if code != http.StatusOK || len(pin.Partitions) != 3 {
				t.Fatalf("node %d answers %d: %s", id, code, body)
			}
			for _, p := range pin.Partitions {
				if end := int64(300 + 100*p.Partition); p.HighWatermark != end || p.LastStableOffset != end || p.LogStart != 0 {
					t.Errorf("node %d pins %+v", id, p)
				}
			}
			if garbage := shown[view.Garbage](c, id, view.PathGarbage); garbage.Grace == 0 || garbage.At == 0 {
				t.Errorf("node %d shows the garbage %+v", id, garbage)
			}
		}
		if len(led) != 3 {
			t.Errorf("the leaders are %v", led)
		}
		c.hideLeader()
	})
}

// hideLeader cuts a leader off. The others say that they do not know what it has.
func (c *cluster) hideLeader() {
	c.t.Helper()
	leader := c.leaderOf("events", 0)
	c.cut(leader)
	status := shown[view.TierStatus](c, c.others(leader)[0], view.PathTier)
	for _, p := range status.Partitions {
		if known := p.HighWatermark >= 0; known == (int(p.Leader) == leader) {
			c.t.Errorf("while node %d is cut off: %+v", leader, p)
		}
	}
	c.heal()
}
