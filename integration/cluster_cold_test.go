//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// A new cluster waits for each of its voters, whichever is missing and in whichever order the others come.
func TestANewClusterWaitsForEachOfItsVoters(t *testing.T) {
	for missing := 1; missing <= 3; missing++ {
		t.Run(fmt.Sprint("without ", missing), func(t *testing.T) {
			inCluster(t, uint64(missing), 3, nil, func(c *cluster) {
				first := missing%3 + 1
				second := first%3 + 1
				c.start(first)
				c.sleep(time.Duration(c.random.IntN(3000)) * time.Millisecond)
				c.start(second)
				reason := fmt.Sprintf("node %d at n%d:9093", missing, missing)
				c.waits(first, 20*time.Second, reason)
				c.start(first)
				c.waits(second, time.Second, reason)
				c.start(second, missing)
				c.ready()
				c.create(missing, "events")
				c.agree()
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
			inCluster(t, uint64(i), 3, nil, func(c *cluster) {
				c.begin(1, 2, 3)
				c.create(order[2], "before")
				if i%2 == 0 {
					c.stop(1, 2, 3)
				} else {
					c.crash(loseAllUnsynced, 1, 2, 3)
				}
				c.start(order[0])
				c.sleep(time.Duration(c.random.IntN(20)) * time.Second)
				c.begin(order[1])
				c.ready(order[0])
				c.create(order[0], "during")
				c.begin(order[2])
				for _, topic := range []string{"before", "during"} {
					if !c.has(order[2], topic) {
						t.Errorf("%s is gone", topic)
					}
				}
				c.agree()
			})
		})
	}
}

// A voter's address leads to a node of another cluster, which even has the voter's id. Neither cluster takes anything from
// the other.
func TestANodeOfAnotherClusterAtAVotersAddress(t *testing.T) {
	inCluster(t, 7, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.create(1, "ours")
		c.stop(3)
		ours := c.members[3].disks

		c.wipe(3)
		c.voters = []int{3}
		c.begin(3)
		c.create(3, "foreign")
		c.stop(3)
		c.voters = []int{1, 2, 3} // it looks for company
		c.begin(3)
		c.sleep(time.Minute)
		c.create(1, "without-the-third")
		for id, topics := range map[int][]string{1: {"ours", "without-the-third"}, 3: {"foreign"}} {
			for _, topic := range []string{"ours", "without-the-third", "foreign"} {
				if c.has(id, topic) != slices.Contains(topics, topic) {
					t.Errorf("node %d has %s: %t", id, topic, c.has(id, topic))
				}
			}
		}

		c.stop(3)
		c.members[3].disks = ours
		c.begin(3)
		c.voting(1, 2, 3)
		c.agree()
	})
}

// All voters of a cluster but one have been moved to another one. The last says so, and what to do.
func TestAVoterThatIsLeftBehindNamesTheOtherCluster(t *testing.T) {
	inCluster(t, 8, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.stop(1, 2, 3)
		c.wipe(1, 2)
		c.voters = []int{1, 2}
		c.begin(1, 2)
		c.voters = []int{1, 2, 3}
		c.start(3)
		c.waits(3, 10*time.Second, "belongs to a different cluster", "must start with empty directories")
	})
}
