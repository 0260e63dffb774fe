//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// A new cluster waits for each of its voters, whichever is missing and in whichever order the others come.
func TestANewClusterWaitsForEachOfItsVoters(t *testing.T) {
	for missing := 1; missing <= 3; missing++ {
		t.Run(fmt.Sprint("without ", missing), func(t *testing.T) {
			testbed.InCluster(t, uint64(missing), 3, nil, func(c *testbed.Cluster) {
				first := missing%3 + 1
				second := first%3 + 1
				c.Start(first)
				c.Sleep(time.Duration(c.Random.IntN(3000)) * time.Millisecond)
				c.Start(second)
				reason := fmt.Sprintf("node %d at n%d:9093", missing, missing)
				c.ExpectWaiting(first, 20*time.Second, reason)
				c.Start(first)
				c.ExpectWaiting(second, time.Second, reason)
				c.Start(second, missing)
				c.Ready()
				c.Create(missing, "events")
				c.Agree()
			})
		})
	}
}

// All nodes of a cluster have stopped, in order or not. Any two of them serve again, and the last one finds what was done
// without it.
func TestAClusterStartsAgainWithAVoterMissing(t *testing.T) {
	orders := [][]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}}
	for i, order := range orders {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			testbed.InCluster(t, uint64(i), 3, nil, func(c *testbed.Cluster) {
				c.Begin(1, 2, 3)
				c.Create(order[2], "before")
				if i%2 == 0 {
					c.Stop(1, 2, 3)
				} else {
					c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
				}
				c.Start(order[0])
				c.Sleep(time.Duration(c.Random.IntN(20)) * time.Second)
				c.Begin(order[1])
				c.Ready(order[0])
				c.Create(order[0], "during")
				c.Begin(order[2])
				for _, topic := range []string{"before", "during"} {
					if !c.HasTopic(order[2], topic) {
						t.Errorf("%s is gone", topic)
					}
				}
				c.Agree()
			})
		})
	}
}

// A voter's address leads to a node of another cluster, which even has the voter's id. Neither cluster takes anything from
// the other.
func TestANodeOfAnotherClusterAtAVotersAddress(t *testing.T) {
	testbed.InCluster(t, 7, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Create(1, "ours")
		c.Stop(3)
		ours := c.Members[3].Disks

		c.Wipe(3)
		c.Voters = []int{3}
		c.Begin(3)
		c.Create(3, "foreign")
		c.Stop(3)
		c.Voters = []int{1, 2, 3} // it looks for company
		c.Begin(3)
		c.Sleep(time.Minute)
		c.Create(1, "without-the-third")
		for id, topics := range map[int][]string{1: {"ours", "without-the-third"}, 3: {"foreign"}} {
			for _, topic := range []string{"ours", "without-the-third", "foreign"} {
				if c.HasTopic(id, topic) != slices.Contains(topics, topic) {
					t.Errorf("node %d has %s: %t", id, topic, c.HasTopic(id, topic))
				}
			}
		}

		c.Stop(3)
		c.Members[3].Disks = ours
		c.Begin(3)
		c.AwaitVoters(1, 2, 3)
		c.Agree()
	})
}

// All voters of a cluster but one have been moved to another one. The last says so, and what to do.
func TestAVoterThatIsLeftBehindNamesTheOtherCluster(t *testing.T) {
	testbed.InCluster(t, 8, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Stop(1, 2, 3)
		c.Wipe(1, 2)
		c.Voters = []int{1, 2}
		c.Begin(1, 2)
		c.Voters = []int{1, 2, 3}
		c.Start(3)
		c.ExpectWaiting(3, 10*time.Second, "belongs to a different cluster", "must start with empty directories")
	})
}
