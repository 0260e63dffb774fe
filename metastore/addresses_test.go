package metastore

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/quorum"
)

// placement is the host, or the host name, of each voter.
type placement map[kafka.BrokerID]string

// settings are those of controller.quorum.voters, or without ids of controller.quorum.bootstrap.servers.
func (p placement) settings(withIDs bool) (voters []quorum.Voter) {
	for id := kafka.BrokerID(1); id <= 3; id++ {
		voter := quorum.Voter{ID: kafka.NoBroker, Address: p[id] + ":9093"}
		if withIDs {
			voter.ID = id
		}
		voters = append(voters, voter)
	}
	return voters
}

// startOn starts a node on a host. Nodes 1 to 3 listen there.
func (c *cluster) startOn(id kafka.BrokerID, on network.Network, settings []quorum.Voter) {
	c.t.Helper()
	c.start(id, func(options *Options) {
		options.Cluster = &Cluster{Voters: settings, Network: on}
		if id > 3 || listens(settings, id) {
			return
		}
		var err error
		if options.Cluster.Listener, err = on.Listen(c.t.Context(), ":9093"); err != nil {
			c.t.Fatal(err)
		}
	})
}

// expectAddresses checks what each node reports as the quorum's addresses, and that the metadata has them.
func (c *cluster) expectAddresses(want placement) {
	c.t.Helper()
	for _, id := range c.runningIDs() {
		state := c.quorum(id)
		for _, voter := range c.nodes[id].store.Image().Voters {
			shown, _ := state.Node(voter.ID)
			if address := want[voter.ID] + ":9093"; shown.Address != address || voter.Address != address {
				c.t.Errorf("node %d shows voter %d at %s and stores %s, not %s", id, voter.ID, shown.Address, voter.Address, address)
			}
		}
	}
}

// expectCurrent checks that each node reaches the leader now, and has its log.
func (c *cluster) expectCurrent() {
	c.t.Helper()
	for _, id := range c.runningIDs() {
		if err := c.nodes[id].store.CatchUp(c.t.Context()); err != nil {
			c.t.Fatalf("node %d: %v: %s", id, err, c.nodes[id].store.Waits())
		}
	}
}

func withBothSettings(t *testing.T, test func(c *cluster, withIDs bool)) {
	for name, withIDs := range map[string]bool{"voters": true, "bootstrap servers": false} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 3, func(_ *testing.T, c *cluster) { test(c, withIDs) })
		})
	}
}

func (c *cluster) restartAll(on func(kafka.BrokerID) network.Network, settings []quorum.Voter) {
	c.t.Helper()
	for _, id := range c.runningIDs() {
		c.stop(id)
	}
	for _, id := range []kafka.BrokerID{1, 2, 3, 7} {
		c.startOn(id, on(id), settings)
	}
}

// The nodes that have not been restarted yet do not have the new address in their settings.
func TestVotersMoveOneAtATime(t *testing.T) {
	withBothSettings(t, func(c *cluster, withIDs bool) {
		hosts := placement{1: "a", 2: "b", 3: "c", 7: "broker"}
		c.restartAll(func(id kafka.BrokerID) network.Network { return c.memory.Host(hosts[id]) }, hosts.settings(withIDs))
		c.ready()
		c.voting(1, 2, 3)
		for id := kafka.BrokerID(1); id <= 3; id++ {
			c.stop(id)
			hosts[id] += "-new"
			c.startOn(id, c.memory.Host(hosts[id]), hosts.settings(withIDs))
			time.Sleep(15 * time.Second)
			c.expectCurrent()
			c.create(id, host(id))
			c.create(7, host(id)+"-by-broker")
			c.expectAddresses(hosts)
		}
	})
}

func TestARemovedVoterDoesNotReturnByMoving(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startVoters(1, 2, 3)
		c.same()
		directory := c.nodes[3].store.Directory()
		c.stop(3)
		if err := c.ready().store.RemoveVoter(t.Context(), 3, directory); err != nil {
			t.Fatal(err)
		}
		c.startOn(3, c.memory.Host("new"), placement{1: "n1", 2: "n2", 3: "new"}.settings(true))
		time.Sleep(time.Minute)
		if voters := c.nodes[1].store.Image().Voters; len(voters) != 2 {
			t.Errorf("the voters are %v", voters)
		}
	})
}

// resolving is a network in which names lead to hosts.
type resolving struct {
	network.Network
	names *sync.Map
}

func (r resolving) Dial(ctx context.Context, address string) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(address)
	to, _ := r.names.Load(name)
	return r.Network.Dial(ctx, net.JoinHostPort(to.(string), port))
}
