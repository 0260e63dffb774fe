package metastore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/quorum"
)

// waits checks that a node is not ready within a time, and that it says why.
func (c *cluster) waits(id kafka.BrokerID, reasons ...string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	err := c.nodes[id].store.WaitReady(ctx)
	if !errors.Is(err, context.DeadlineExceeded) {
		c.t.Errorf("node %d: %v", id, err)
		return
	}
	for _, reason := range reasons {
		if !strings.Contains(err.Error(), reason) {
			c.t.Errorf("node %d does not say %q: %v", id, reason, err)
		}
	}
}

func TestANewClusterWaitsForItsLastVoterAndNamesIt(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.start(1)
		c.start(2)
		c.waits(1, "waiting for node 3 at n3:9093")
		c.waits(2, "node 3")
		c.start(3)
		c.ready()
		c.voting(1, 2, 3)
	})
}

// The settings may give addresses only, as controller.quorum.bootstrap.servers does.
func TestAClusterBeginsWithAddressesOnly(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.forgetIDs()
		c.start(3)
		c.start(1)
		c.waits(1, "the node at n2:9093")
		c.start(2)
		c.start(7)
		c.ready()
		c.voting(1, 2, 3)
		c.create(7, "a")
		c.stop(2)
		c.start(2)
		c.same("a")
	})
}

// The name of a service may lead to all nodes, or to this one only as long as the others are not there. Neither tells who
// is to vote.
func TestNothingBeginsAtAnAddressOfSeveralNodes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.voters = []quorum.Voter{{ID: kafka.NoBroker, Address: "pods:9093"}}
		c.listening = voterList(3)
		for id := kafka.BrokerID(1); id <= 3; id++ {
			c.memory.Name("pods", "n1", "n2", "n3")
			c.start(id)
		}
		c.waits(1, "pods:9093", "it resolves to the nodes [1 2 3]: list the address of each")
		c.memory.Name("pods", "n2")
		c.waits(2, "pods:9093 resolves to this node, and may resolve to others")
		c.waits(3, "no voter has metadata yet")
	})
}

// Nobody forms or joins anything where the lists differ, or where a node of another cluster answers.
func TestNodesWithOtherSettingsFormNothing(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.start(1)
		c.start(3)
		c.voters = voterList(2)
		c.start(2)
		c.waits(1, "[1, 2, 3]", "[1, 2]")
		c.stop(2)
		c.voters = voterList(3)
		c.start(2)
		c.ready()
	})
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.voters = voterList(3)[1:2]
		c.start(2)
		c.ready(2)
		c.create(2, "foreign")
		c.voters = voterList(3)
		c.start(1)
		c.start(3)
		c.waits(1, "node 1 is not one of them")
		c.waits(3, "node 3 is not one of them")
		c.voting(2)
		c.create(2, "more")
	})
}

func TestACutOffLeaderIsReplacedAndComesBack(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		old := c.ready()
		c.voting(1, 2, 3)
		c.create(1, "before")
		var others []kafka.BrokerID
		for _, id := range c.runningIDs() {
			if id != old.id {
				others = append(others, id)
				c.cut(id, old.id)
			}
		}
		time.Sleep(time.Second)
		if old.store.ConfirmLeader() == nil || old.store.Image().Controller == old.id {
			t.Error("the leader that was cut off still believes that it leads")
		}
		next := c.ready(others...)
		for _, id := range others {
			c.create(id, fmt.Sprint("during", id))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := old.store.Propose(ctx, command.AllocateProducerIDs{Broker: 1, Count: 1})
		if err == nil || kafka.CodeOf(err) == kafka.UnknownServerError {
			t.Errorf("a proposal without a quorum: %v", err)
		}
		for _, id := range others {
			c.heal(id, old.id)
		}
		c.ready()
		c.create(old.id, "after")
		c.same("before", "during"+fmt.Sprint(others[0]), "during"+fmt.Sprint(others[1]), "after")
		if next.store.ConfirmLeader() != nil && c.leader() == next {
			t.Error("the leader does not know that it leads")
		}
	})
}

func TestTwoOfThreeAreLostAndComeBack(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		c.create(2, "before")
		c.crash(1)
		c.crash(2)
		c.waits(3)
		c.start(2)
		c.ready()
		c.create(3, "two")
		c.start(1)
		c.create(2, "three")
		c.same("before", "two", "three")
	})
}

// B lags, C loses its disk while A is down, and B asks C for its vote. C has none until it has caught up:
// else B would lead without what A and C had acknowledged.
func TestAWipedVoterDoesNotVote(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		c.stop(2)
		c.create(3, "acknowledged")
		c.crash(1)
		c.crash(3)
		c.wipe(3)
		c.start(2)
		c.start(3)
		c.waits(2)
		c.waits(3)
		c.start(1)
		c.ready()
		c.voting(1, 2, 3)
		c.same("acknowledged")
		c.crash(1)
		c.create(3, "by-the-wiped-one")
	})
}

// The data of a node that has always been alone gets company while it serves. One of the others dies before
// the last has caught up, and the node goes on alone.
func TestASingleNodeGrows(t *testing.T) {
	for _, withIDs := range []bool{true, false} {
		t.Run(fmt.Sprint("ids in the settings ", withIDs), func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				if !withIDs {
					c.forgetIDs()
				}
				testGrowth(t, c)
			})
		})
	}
}

// forgetIDs leaves addresses only in the settings.
func (c *cluster) forgetIDs() {
	for i := range c.voters {
		c.voters[i].ID = kafka.NoBroker
	}
}

func testGrowth(t *testing.T, c *cluster) {
	t.Helper()
	c.start(1, func(options *Options) { options.Cluster = nil })
	c.ready()
	c.nodes[1].propose(command.InitCluster{ClusterID: id("grown")})
	c.create(1, "alone")
	c.stop(1)

	c.start(1)
	begun := time.Now()
	c.ready(1)
	if took := time.Since(begun); took > 100*time.Millisecond {
		t.Errorf("a node that has not got company yet takes %v to start", took)
	}
	c.start(2)
	c.ready(2)
	c.create(2, "two")
	c.voting(1)
	c.crash(2)
	c.create(1, "still-there")
	c.start(3)
	c.ready(3)
	c.voting(1)
	c.start(2)
	c.voting(1, 2, 3)
	c.same("alone", "two", "still-there")
	for _, m := range c.nodes {
		if cluster := m.store.Image().ClusterID; cluster != id("grown") {
			t.Errorf("node %d is in cluster %s", m.id, cluster)
		}
	}
	c.crash(1)
	c.create(3, "without-the-first")
}

// A removed voter stays out, whatever its settings say and with or without its disk.
func TestARemovedVoterStaysOut(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		c.nodes[2].propose(command.AlterVoters{Remove: []kafka.BrokerID{3}})
		c.voting(1, 2)
		c.stop(3)
		c.create(1, "without-3")
		c.start(3)
		time.Sleep(20 * time.Second)
		c.voting(1, 2)
		c.crash(3)
		c.wipe(3)
		c.start(3)
		c.waits(3, "[1, 2]", "add-voter")
		c.voting(1, 2)
		c.nodes[1].propose(command.AlterVoters{Add: []command.Voter{{ID: 3, Address: "n3:9093"}}})
		c.voting(1, 2, 3)
		c.same("without-3")
	})
}

// A broker that is no voter does not listen: it opens the connections over which it follows the log.
func TestABrokerWithoutAListenerFollows(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.start(7)
		first := c.ready()
		c.voting(1, 2, 3)
		c.create(7, "by-the-broker")
		c.crash(first.id)
		c.create(7, "after-an-election")
		c.start(first.id)
		c.crash(7)
		c.create(2, "while-it-is-away")
		c.start(7)
		c.same("by-the-broker", "after-an-election", "while-it-is-away")
		c.voting(1, 2, 3)
	})
}

// A second process with the id of a node that runs is kept out: its disk is another one.
func TestASecondNodeWithTheSameIDIsKeptOut(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		c.start(9, func(options *Options) {
			options.NodeID = 3
			options.Cluster.Voters = append([]quorum.Voter{{ID: 9, Address: "n9:9093"}}, voterList(3)...)
		})
		c.waits(9, "is running twice")
		c.voting(1, 2, 3)
		c.create(3, "by-the-first")
	})
}
