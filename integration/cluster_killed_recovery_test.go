//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"
)

// After kill -9 of three nodes two are enough, also if the recovery of their logs takes longer than a session.
func TestTwoOfThreeKilledNodesResumeAfterASlowLogRecovery(t *testing.T) {
	for _, recovery := range []time.Duration{time.Second, 15 * time.Second} {
		for gone := 1; gone <= 3; gone++ {
			t.Run(fmt.Sprintf("recovery takes %v, node %d stays down", recovery, gone), func(t *testing.T) {
				inCluster(t, 1, 3, nil, func(c *cluster) {
					c.begin(1, 2, 3)
					c.createOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
					sent := c.batches("t", 0, 0, 100)
					back := c.others(gone)
					c.crash(loseNothing, 1, 2, 3)
					for _, id := range back {
						c.members[id].hung = &hungDisks{}
						c.members[id].hung.set(true, false)
					}
					c.start(back...)
					time.Sleep(recovery)
					for _, id := range back {
						c.members[id].hung.set(false, false)
					}
					c.ready(back...)
					c.sleep(10 * time.Minute)
					if p := c.partition("t"); p.Leader < 0 {
						t.Fatalf("two of the three replicas that were in sync have run for ten minutes: %+v", p)
					}
					expectSame(t, c.read("t", 0, 0), sent)
				})
			})
		}
	}
}
