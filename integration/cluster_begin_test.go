//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestAClusterBeginsInEachOrder(t *testing.T) {
	for i, order := range [][]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			testbed.InCluster(t, uint64(i), 3, nil, func(c *testbed.Cluster) {
				for _, id := range order {
					c.Start(id)
					time.Sleep(time.Duration(c.Random.IntN(5000)) * time.Millisecond)
				}
				begun := time.Now()
				c.Ready()
				if took := time.Since(begun); took > 5*time.Second {
					t.Errorf("the nodes served %v after the last one started", took)
				}
				for _, id := range order {
					o := c.Operator(id)
					change := testbed.TopicChange{Kind: testbed.CreateTopic, Topic: fmt.Sprint("by-", id), Partitions: 3, Value: "1000000"}
					if outcome := o.Change(change); outcome != (testbed.TopicOutcome{}) {
						t.Fatalf("%v: %v", change, outcome)
					}
					if got := o.Read(change.Topic); got.Partitions != 3 {
						t.Errorf("node %d has answered, and has %v", id, got)
					}
				}
				c.Agree()
			})
		})
	}
}

func TestANewClusterWaitsForItsLastVoterAndNamesIt(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Start(1, 2)
		c.ExpectWaiting(1, 20*time.Second, "waiting for node 3 at n3:9093")
		c.ExpectWaiting(2, time.Second, "node 3 at n3:9093")
		c.Start(3, 2)
		time.Sleep(10 * time.Second)
		c.Start(1)
		c.Ready()
		c.Create(1, "events")
		c.Agree()
	})
}

// History 2: nobody forms or joins anything where the lists differ, or where a node of another cluster answers.
func TestNodesWithOtherSettingsFormNothing(t *testing.T) {
	testbed.InCluster(t, 2, 3, nil, func(c *testbed.Cluster) {
		c.Start(1, 3)
		c.Voters = []int{1, 2}
		c.Start(2)
		c.ExpectWaiting(1, 20*time.Second, "[1, 2, 3]", "[1, 2]")
		c.Stop(2)
		c.Voters = []int{1, 2, 3}
		c.Start(1, 2)
		c.Ready()
		c.Agree()
	})
	testbed.InCluster(t, 2, 3, nil, func(c *testbed.Cluster) {
		c.Voters = []int{2}
		c.Begin(2)
		c.Create(2, "foreign")
		c.Restart(2)
		before := c.Agree()
		c.Voters = []int{1, 2, 3}
		c.Start(1, 3)
		c.ExpectWaiting(1, 20*time.Second, "node 1 is not one of them")
		c.ExpectWaiting(3, time.Second, "node 3 is not one of them")
		if after := c.Agree(); after != before {
			t.Errorf("the foreign cluster was\n%s\nand is\n%s", before, after)
		}
	})
}

// History 3: the founder dies in the midst of it, and one of the others loses its disks.
func TestTheFounderDies(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InCluster(t, seed, 3, nil, func(c *testbed.Cluster) {
				c.Start(1, 2, 3)
				after := time.Duration(c.Random.IntN(1000)) * time.Millisecond
				time.Sleep(after)
				t.Log("the founder dies after", after)
				lost := 2 + c.Random.IntN(2)
				c.Crash(machine.LoseAllUnsynced, 1, lost)
				c.Wipe(lost)
				c.Begin(1, lost)
				c.Ready()
				c.Create(2, "events")
				c.Agree()
			})
		})
	}
}
