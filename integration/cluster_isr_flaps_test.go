//go:build integration

package integration

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Below the minimum ISR the high watermark stands still. Followers that cannot reach their leader stay out all the same.
// From level 2 on a leader that none of its followers reaches is replaced, so this cluster is at level 1.
func TestFollowersThatDoNotFetchStayOutOfSync(t *testing.T) {
	besideController(t, []string{"firn.initial.version=1"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.batches("t", 0, 0, 100)
		c.network.Partition(host(1), host(2)) // all of them reach the controller
		c.network.Partition(host(1), host(3))
		defer c.heal()
		_, _ = c.rejectedBy(1, "t") // a record that the followers lack
		c.sleep(5 * time.Minute)
		p := c.partition("t")
		if _, err := c.rejectedBy(1, "t"); len(p.ISR) != 1 || !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("five minutes after the last fetch %v are in sync, replicas have joined %v times, and acks=all gets: %v",
				p.ISR, c.total("isrexpands_total"), err)
		}
	})
}

// The same at the newest level, where the leader stays because one follower still reaches it.
func TestOneFollowerThatDoesNotFetchStaysOutOfSync(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "3"})
		c.batches("t", 0, 0, 100)
		c.network.Partition(host(1), host(3))
		defer c.heal()
		_, _ = c.rejectedBy(1, "t") // a record that the follower lacks
		c.sleep(5 * time.Minute)
		p, joined := c.partition("t"), c.total("isrexpands_total")
		if _, err := c.rejectedBy(1, "t"); len(p.ISR) != 2 || joined != 0 || !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("%v are in sync, replicas have joined %v times, and acks=all gets: %v", p.ISR, joined, err)
		}
	})
}
