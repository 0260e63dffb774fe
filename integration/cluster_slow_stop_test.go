//go:build integration

package integration

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// The broker has closed its listeners, and waits for a request that waits for the disk.
func TestABrokerThatIsSlowToShutDownDoesNotRemainTheLeader(t *testing.T) {
	for _, test := range []struct {
		name       string
		stops      int
		controlled bool
	}{{"controller", 1, true}, {"broker", 2, true}, {"uncontrolled", 2, false}} {
		t.Run(test.name, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, []string{fmt.Sprint("controlled.shutdown.enable=", test.controlled)}, func(c *testbed.Cluster) {
				c.LogSyncs = time.Millisecond
				c.Begin(1, 2, 3)
				c.CreateOn([]int{test.stops}, "t", nil)
				c.ProduceBatches("t", 0, 0, 20)
				slow(c, test.stops, 25*time.Second)
				client := c.Client(kgo.DisableIdempotentWrite())
				defer client.Close()
				client.Produce(c.Ctx(), &kgo.Record{Topic: "t"}, nil)
				c.Sleep(time.Second)
				slow(c, test.stops, 0)
				observer := c.Operator(3)
				var stopping sync.WaitGroup
				defer stopping.Wait()
				stopping.Go(func() { c.Stop(test.stops) })
				c.Sleep(10 * time.Second)
				if leader := observer.Describe("t").Partitions[0].Leader; leader != -1 {
					t.Errorf("ten seconds after broker %d closed its listeners, the leader is %d", test.stops, leader)
				}
			})
		})
	}
}
