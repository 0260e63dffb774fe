package testbed

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Cluster is a set of numbered hosts with one bucket and one metadata quorum. A scenario may start, stop, crash, wipe
// and disconnect its nodes any number of times. Changes of its fields apply to nodes that start later.
type Cluster struct {
	*Clients
	Voters   []int    // controller.quorum.voters
	Settings []string // of all nodes; those of a Member override them
	Bucket   *objectstore.Memory
	Members  map[int]*Member
	// LogSyncs is how long the sync of a log takes. Member.Slow applies only if it is set. Pebble's syncs take no time:
	// it holds a mutex during some, and a second writer would freeze the bubble. The simulation delays those too.
	LogSyncs time.Duration
	Firewall Firewall
	// WrongAddresses maps the addresses that nodes dial to those that they reach.
	WrongAddresses atomic.Pointer[map[string]string]
	HTTPLogin      string // USER:PASSWORD@ for HTTP requests, or empty
	Exports        Exports
	BucketFault    *objectstoretest.Fault // see BreakBucket

	crashed sync.WaitGroup // processes that have crashed and not yet exited
}

// InCluster runs a scenario in a bubble. The scenario starts the nodes, of which 1 to voters form the quorum. FIRN_SEED
// overrides the seed.
func InCluster(t *testing.T, seed uint64, voters int, settings []string, body func(c *Cluster)) {
	t.Helper()
	seed = seedTest(t, seed)
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{
			Clients: NewClients(t, seed), Settings: settings, Bucket: objectstore.NewMemory(), Members: map[int]*Member{},
		}
		for id := range voters {
			c.Voters = append(c.Voters, id+1)
			c.Brokers = append(c.Brokers, Address(id+1))
		}
		t.Cleanup(func() {
			for _, id := range c.Running() {
				_ = c.Members[id].StopWithin(time.Minute) // the last ones have no quorum
			}
			c.crashed.Wait()
		})
		body(c)
	})
}

// Running returns the members that have a process, in order.
func (c *Cluster) Running() (ids []int) {
	for id, m := range c.Members {
		if m.Process != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Start starts nodes, and does not wait for them.
func (c *Cluster) Start(ids ...int) {
	c.Helper()
	for _, id := range ids {
		m := c.Member(id)
		c.Network.PowerOn(m.Name)
		m.launch(context.Background())
	}
}

// Ready waits until nodes serve. Without ids, it waits for all running nodes.
func (c *Cluster) Ready(ids ...int) {
	c.Helper()
	const patience = time.Minute
	if len(ids) == 0 {
		ids = c.Running()
	}
	late := time.After(patience)
	for _, id := range ids {
		p := c.Members[id].Process
		select {
		case <-p.Started:
			if p.Err != nil {
				c.Fatalf("node %d does not start: %v", id, p.Err)
			}
		case <-late:
			c.Fatalf("node %d does not serve after %v", id, patience)
		}
	}
}

// Begin starts nodes and waits until they serve.
func (c *Cluster) Begin(ids ...int) {
	c.Helper()
	c.Start(ids...)
	c.Ready(ids...)
}

// Serves reports whether a node has started and has not failed since.
func (c *Cluster) Serves(id int) bool {
	node := c.Members[id].Node()
	if node == nil {
		return false
	}
	select {
	case <-node.Failed():
		return false
	default:
		return true
	}
}

// ExpectWaiting checks that a node is still starting after some time. It then cancels the start, whose error must
// contain the words.
func (c *Cluster) ExpectWaiting(id int, within time.Duration, words ...string) {
	c.Helper()
	p := c.Members[id].Process
	select {
	case <-p.Started:
		c.Fatalf("node %d does not wait: %v", id, cmp.Or(p.Err, errors.New("it serves")))
	case <-time.After(within):
	}
	c.Members[id].Stop()
	ExpectWords(c.T, p.Err.Error(), words...)
}

// Stop shuts nodes down concurrently. Each shutdown must be clean.
func (c *Cluster) Stop(ids ...int) {
	c.Helper()
	var stopping sync.WaitGroup
	for _, id := range ids {
		m := c.Members[id]
		stopping.Go(func() {
			if err := m.StopWithin(time.Minute); err != nil {
				c.Errorf("node %d does not shut down cleanly: %v", id, err)
			}
		})
	}
	stopping.Wait()
}

// Restart is Stop followed by Begin.
func (c *Cluster) Restart(ids ...int) {
	c.Helper()
	c.Stop(ids...)
	c.Begin(ids...)
}

// Crash kills nodes, or cuts their power, at one instant. Unlike in Host.Crash, no time passes, and a host without
// power drops packets until its next start.
func (c *Cluster) Crash(loss machine.Loss, ids ...int) {
	for _, id := range ids {
		if m := c.Members[id]; loss == machine.LoseNothing {
			m.disconnect(c.Network.Kill)
		} else {
			m.disconnect(c.Network.PowerOff)
			m.PowerCuts++
		}
	}
	for _, id := range ids {
		m := c.Members[id]
		m.Disks = m.Disks.Clone(loss, rand.New(rand.NewPCG(c.Random.Uint64(), uint64(id))))
		p := m.detach()
		c.crashed.Go(func() { _ = p.stopWithin(time.Minute) })
	}
}

// Wipe gives stopped nodes empty disks.
func (c *Cluster) Wipe(ids ...int) {
	for _, id := range ids {
		c.Members[id].Disks = machine.NewDisks()
	}
}

// CopyOf gives the member with a number the node id of another, and a copy of its disks.
func (c *Cluster) CopyOf(id, number int) {
	m := c.Member(number)
	m.NodeID, m.Disks = id, c.Members[id].Disks.Clone(machine.LoseNothing, c.Random)
}
