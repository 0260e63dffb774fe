//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/integration/testbed"
)

func TestNoBatchOvertakesTheRejectedFirstBatchOfAProducer(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "2"})
		c.Stop(2)
		c.SendSequence(1, 7, 0, kerr.NotEnoughReplicas)
		c.SendSequence(1, 8, 40, kerr.NotEnoughReplicas) // one that has expired here
		c.SendSequence(1, 9, 0, kerr.NotEnoughReplicas)
		c.Begin(2)
		c.AwaitISR("t", 1, 2)
		for producer, first := range map[int64]int32{7: 0, 8: 40} {
			c.SendSequence(1, producer, first+1, kerr.NotEnoughReplicas)
			c.SendSequence(1, producer, first+1, kerr.NotEnoughReplicas)
			c.SendSequence(1, producer, first, nil)
			c.SendSequence(1, producer, first+1, nil)
		}
		c.SendSequence(1, 10, 5, nil)
		c.Sleep(time.Minute)
		c.SendSequence(1, 9, 1, nil) // it has given up its first batch
	})
}

func TestNoBatchOvertakesAFirstBatchThatWentToTheFormerLeader(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", nil)
		c.SendSequence(1, 6, 0, nil)
		c.Stop(1)
		c.AwaitISR("t", 2)
		c.SendSequence(2, 6, 1, nil)
		c.SendSequence(2, 7, 1, kerr.NotEnoughReplicas)
		c.SendSequence(2, 7, 2, kerr.NotEnoughReplicas)
		for sequence := range int32(3) {
			c.SendSequence(2, 7, sequence, nil)
		}
		c.SendSequence(2, 8, 40, kerr.NotEnoughReplicas) // one that has expired here has nothing earlier to retry
		c.SendSequence(2, 8, 40, nil)
	})
}
