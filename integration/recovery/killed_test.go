//go:build integration

package recovery

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// After kill -9 of three nodes two are enough, also if the recovery of their logs takes longer than a session.
//
//suite:compat
func TestTwoOfThreeKilledNodesResumeAfterASlowLogRecovery(t *testing.T) {
	for _, recovery := range []time.Duration{time.Second, 15 * time.Second} {
		for gone := 1; gone <= 3; gone++ {
			t.Run(fmt.Sprintf("recovery takes %v, node %d stays down", recovery, gone), func(t *testing.T) {
				testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
					c.Begin(1, 2, 3)
					c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
					sent := c.ProduceBatches("t", 0, 0, 100)
					back := c.Others(gone)
					c.Crash(machine.LoseNothing, 1, 2, 3)
					for _, id := range back {
						c.Members[id].Hung = &testbed.HungDisks{}
						c.Members[id].Hung.Set(true, false)
					}
					c.Start(back...)
					time.Sleep(recovery)
					for _, id := range back {
						c.Members[id].Hung.Set(false, false)
					}
					c.Ready(back...)
					c.Sleep(10 * time.Minute)
					if p := c.Partition("t"); p.Leader < 0 {
						t.Fatalf("two of the three replicas that were in sync have run for ten minutes: %+v", p)
					}
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				})
			})
		}
	}
}
