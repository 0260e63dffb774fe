//go:build integration

package integration

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The broker has closed its listeners, and waits for a request that waits for the disk.
func TestABrokerThatIsSlowToShutDownDoesNotRemainTheLeader(t *testing.T) {
	for _, test := range []struct {
		name       string
		stops      int
		controlled bool
	}{{"controller", 1, true}, {"broker", 2, true}, {"uncontrolled", 2, false}} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, 1, 1, []string{fmt.Sprint("controlled.shutdown.enable=", test.controlled)}, func(c *cluster) {
				c.logSyncs = time.Millisecond
				c.begin(1, 2, 3)
				c.createOn([]int{test.stops}, "t", nil)
				c.batches("t", 0, 0, 20)
				c.slow(test.stops, 25*time.Second)
				client := c.client(kgo.DisableIdempotentWrite())
				defer client.Close()
				client.Produce(c.context(), &kgo.Record{Topic: "t"}, nil)
				c.sleep(time.Second)
				c.slow(test.stops, 0)
				observer := c.operator(3)
				var stopping sync.WaitGroup
				defer stopping.Wait()
				stopping.Go(func() { c.stop(test.stops) })
				c.sleep(10 * time.Second)
				if leader := observer.describe("t").Partitions[0].Leader; leader != -1 {
					t.Errorf("ten seconds after broker %d closed its listeners, the leader is %d", test.stops, leader)
				}
			})
		})
	}
}
