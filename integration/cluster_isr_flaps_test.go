//go:build integration

package integration

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/integration/testbed"
)

// Below the minimum ISR the high watermark stands still. Followers that cannot reach their leader stay out all the same.
// From level 2 on a leader that none of its followers reaches is replaced, so this cluster is at level 1.
func TestFollowersThatDoNotFetchStayOutOfSync(t *testing.T) {
	testbed.BesideController(t, []string{"firn.initial.version=1"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2)) // all of them reach the controller
		c.Network.Partition(testbed.HostName(1), testbed.HostName(3))
		defer c.Heal()
		_, _ = rejectedBy(c, 1, "t") // a record that the followers lack
		c.Sleep(5 * time.Minute)
		p := c.Partition("t")
		if _, err := rejectedBy(c, 1, "t"); len(p.ISR) != 1 || !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("five minutes after the last fetch %v are in sync, replicas have joined %v times, and acks=all gets: %v",
				p.ISR, total(c, "isrexpands_total"), err)
		}
	})
}

// The same at the newest level, where the leader stays because one follower still reaches it.
func TestOneFollowerThatDoesNotFetchStaysOutOfSync(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "3"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Network.Partition(testbed.HostName(1), testbed.HostName(3))
		defer c.Heal()
		_, _ = rejectedBy(c, 1, "t") // a record that the follower lacks
		c.Sleep(5 * time.Minute)
		p, joined := c.Partition("t"), total(c, "isrexpands_total")
		if _, err := rejectedBy(c, 1, "t"); len(p.ISR) != 2 || joined != 0 || !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("%v are in sync, replicas have joined %v times, and acks=all gets: %v", p.ISR, joined, err)
		}
	})
}
