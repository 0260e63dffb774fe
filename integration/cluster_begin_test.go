//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"
)

func TestAClusterBeginsInEachOrder(t *testing.T) {
	for i, order := range [][]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			inCluster(t, uint64(i), 3, nil, func(c *cluster) {
				for _, id := range order {
					c.start(id)
					time.Sleep(time.Duration(c.random.IntN(5000)) * time.Millisecond)
				}
				begun := time.Now()
				c.ready()
				if took := time.Since(begun); took > 5*time.Second {
					t.Errorf("the nodes served %v after the last one started", took)
				}
				for _, id := range order {
					o := c.operator(id)
					change := topicChange{kind: createTopic, topic: fmt.Sprint("by-", id), partitions: 3, value: "1000000"}
					if outcome := o.change(change); outcome != (topicOutcome{}) {
						t.Fatalf("%v: %v", change, outcome)
					}
					if got := o.read(change.topic); got.partitions != 3 {
						t.Errorf("node %d has answered, and has %v", id, got)
					}
				}
				c.agree()
			})
		})
	}
}

func TestANewClusterWaitsForItsLastVoterAndNamesIt(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.start(1, 2)
		c.waits(1, 20*time.Second, "waiting for node 3 at n3:9093")
		c.waits(2, time.Second, "node 3 at n3:9093")
		c.start(3, 2)
		time.Sleep(10 * time.Second)
		c.start(1)
		c.ready()
		c.create(1, "events")
		c.agree()
	})
}

// History 2: nobody forms or joins anything where the lists differ, or where a node of another cluster answers.
func TestNodesWithOtherSettingsFormNothing(t *testing.T) {
	inCluster(t, 2, 3, nil, func(c *cluster) {
		c.start(1, 3)
		c.voters = []int{1, 2}
		c.start(2)
		c.waits(1, 20*time.Second, "[1, 2, 3]", "[1, 2]")
		c.stop(2)
		c.voters = []int{1, 2, 3}
		c.start(1, 2)
		c.ready()
		c.agree()
	})
	inCluster(t, 2, 3, nil, func(c *cluster) {
		c.voters = []int{2}
		c.begin(2)
		c.create(2, "foreign")
		c.restart(2)
		before := c.agree()
		c.voters = []int{1, 2, 3}
		c.start(1, 3)
		c.waits(1, 20*time.Second, "node 1 is not one of them")
		c.waits(3, time.Second, "node 3 is not one of them")
		if after := c.agree(); after != before {
			t.Errorf("the foreign cluster was\n%s\nand is\n%s", before, after)
		}
	})
}

// History 3: the founder dies in the midst of it, and one of the others loses its disks.
func TestTheFounderDies(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inCluster(t, seed, 3, nil, func(c *cluster) {
				c.start(1, 2, 3)
				after := time.Duration(c.random.IntN(1000)) * time.Millisecond
				time.Sleep(after)
				t.Log("the founder dies after", after)
				lost := 2 + c.random.IntN(2)
				c.crash(loseAllUnsynced, 1, lost)
				c.wipe(lost)
				c.begin(1, lost)
				c.ready()
				c.create(2, "events")
				c.agree()
			})
		})
	}
}
