package metastore

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/quorum"
)

// cluster is several stores in one bubble. Each has its own disk, and a host that is called "n" and its id.
type cluster struct {
	t      *testing.T
	memory *network.Memory
	voters []quorum.Voter // of the settings of nodes that are started from now on
	// listening are the nodes with a listener where the settings do not tell.
	listening []quorum.Voter
	nodes     map[kafka.BrokerID]*member
	logs      strings.Builder
	logger    *slog.Logger
}

type member struct {
	*node
	id kafka.BrokerID
}

// inCluster runs a test with nodes that are not started yet, and stops at its end those that run.
func inCluster(t *testing.T, voters int, test func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, memory: network.NewMemory(), nodes: map[kafka.BrokerID]*member{}}
		c.voters = voterList(voters)
		c.logger = slog.New(slog.NewTextHandler(&c.logs, &slog.HandlerOptions{Level: slog.LevelInfo}))
		defer func() {
			for _, m := range c.nodes {
				c.stop(m.id)
			}
			if t.Failed() {
				t.Log(c.logs.String())
			}
		}()
		test(t, c)
	})
}

// listens reports whether a node has a listener: those that the settings name have.
func listens(voters []quorum.Voter, id kafka.BrokerID) bool {
	return slices.ContainsFunc(voters, func(voter quorum.Voter) bool { return voter.Address == host(id)+":9093" })
}

func voterList(count int) []quorum.Voter {
	voters := make([]quorum.Voter, count)
	for i := range voters {
		voters[i] = quorum.Voter{ID: kafka.BrokerID(i + 1), Address: fmt.Sprintf("n%d:9093", i+1)}
	}
	return voters
}

// start runs a node on the disk that it had before, or on an empty one. It is not waited for.
func (c *cluster) start(id kafka.BrokerID, prepare ...func(*Options)) *member {
	c.t.Helper()
	m := c.nodes[id]
	if m == nil {
		m = &member{id: id, node: &node{t: c.t, fs: vfs.NewCrashableMem()}}
		c.nodes[id] = m
	}
	m.done = make(chan error, 1)
	m.db = openState(c.t, m.fs)
	host := c.memory.Host(fmt.Sprint("n", id))
	options := Options{
		FS: m.fs, Dir: "raft", NodeID: id, State: m.db,
		Logger:  c.logger.With("node", id),
		Cluster: &Cluster{Voters: c.voters, Network: host},
	}
	for _, prepare := range prepare {
		prepare(&options)
	}
	if options.Cluster != nil && listens(append(c.listening, options.Cluster.Voters...), id) {
		listener, err := host.Listen(c.t.Context(), ":9093")
		if err != nil {
			c.t.Fatal(err)
		}
		options.Cluster.Listener = listener
	}
	store, err := Open(options)
	if err != nil {
		c.t.Fatal(err)
	}
	m.store = store
	m.run()
	return m
}

func (c *cluster) startEach(ids ...kafka.BrokerID) {
	for _, id := range ids {
		c.start(id)
	}
}

// stop ends a node in order; its disk stays.
func (c *cluster) stop(id kafka.BrokerID) {
	c.t.Helper()
	if m := c.nodes[id]; m != nil && m.store != nil {
		m.node.stop()
		m.store = nil
	}
}

// crash ends a node as a power cut does: what it had not synced is lost, and nobody is told.
func (c *cluster) crash(id kafka.BrokerID) {
	c.t.Helper()
	// First the network: else the node could tell others of what it writes behind the copy of its disk.
	for _, other := range c.nodes {
		if other.id != id {
			c.cut(id, other.id)
		}
	}
	disk := c.nodes[id].fs.CrashClone(vfs.CrashCloneCfg{})
	c.stop(id)
	c.nodes[id].fs = disk
	for _, other := range c.nodes {
		if other.id != id {
			c.memory.Disconnect(host(id), host(other.id))
			c.heal(id, other.id)
		}
	}
}

// wipe gives a node that does not run an empty disk.
func (c *cluster) wipe(id kafka.BrokerID) { c.nodes[id].fs = vfs.NewCrashableMem() }

func host(id kafka.BrokerID) string { return fmt.Sprint("n", id) }

func (c *cluster) cut(a, b kafka.BrokerID)  { c.memory.Partition(host(a), host(b)) }
func (c *cluster) heal(a, b kafka.BrokerID) { c.memory.Heal(host(a), host(b)) }

// ready waits for nodes, all those that run if none are named, and gives the leader.
func (c *cluster) ready(ids ...kafka.BrokerID) *member {
	c.t.Helper()
	if len(ids) == 0 {
		ids = c.runningIDs()
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for _, id := range ids {
		if err := c.nodes[id].store.WaitReady(ctx); err != nil {
			c.t.Fatalf("node %d: %v", id, err)
		}
	}
	for _, id := range ids {
		if c.nodes[id].store.leads.Load() {
			return c.nodes[id]
		}
	}
	return nil
}

func (c *cluster) runningIDs() []kafka.BrokerID {
	var ids []kafka.BrokerID
	for id, m := range c.nodes {
		if m.store != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// voting waits until exactly these nodes vote, and know it: a change that only the leader has may be lost with it.
func (c *cluster) voting(ids ...kafka.BrokerID) {
	c.t.Helper()
	var got []kafka.BrokerID
	for range 600 {
		agreed := c.leader() != nil
		for _, id := range c.runningIDs() {
			if running := c.nodes[id].store.raft.Load(); running != nil && slices.Contains(ids, id) {
				got = votersOf(running)
				agreed = agreed && slices.Equal(got, ids)
			}
		}
		if agreed {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatalf("%v vote, not %v", got, ids)
}

// votes is how many votes there are as far as a node knows.
func (c *cluster) votes(id kafka.BrokerID) int {
	running := c.nodes[id].store.raft.Load()
	if running == nil {
		return 0
	}
	return len(votersOf(running))
}

func votersOf(running *raft.Raft) []kafka.BrokerID {
	var ids []kafka.BrokerID
	for _, server := range servers(running.GetConfiguration().Configuration()) {
		if server.Votes {
			ids = append(ids, server.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (c *cluster) leader() *member {
	for _, id := range c.runningIDs() {
		if c.nodes[id].store.leads.Load() {
			return c.nodes[id]
		}
	}
	return nil
}

// create creates a topic by way of a node, on which it is there then.
func (c *cluster) create(id kafka.BrokerID, name string) {
	c.t.Helper()
	m := c.nodes[id]
	if len(m.store.Image().Brokers) == 0 {
		m.propose(registration(1))
	}
	result := m.propose(command.CreateTopics{Topics: []command.NewTopic{newTopic(name, 1)}}).([]command.TopicResult)
	if result[0].Err != nil {
		c.t.Fatalf("%s by way of node %d: %v", name, id, result[0].Err)
	}
	if _, found := m.store.Image().Topic(name); !found {
		c.t.Errorf("node %d does not know %s", id, name)
	}
}

// same checks that the nodes that run have the same metadata, to the byte, with some topics in it.
func (c *cluster) same(topics ...string) {
	c.t.Helper()
	c.ready()
	first := ""
	for _, id := range c.runningIDs() {
		m := c.nodes[id]
		expectLoaded(c.t, m.db, m.store.Image())
		for _, name := range topics {
			if _, found := m.store.Image().Topic(name); !found {
				c.t.Errorf("node %d has no topic %s", id, name)
			}
		}
		dump := dumpReplicated(c.t, m.db)
		if first == "" {
			first = dump
		}
		if diff := cmp.Diff(first, dump); diff != "" {
			c.t.Errorf("node %d has other metadata (-first +it):\n%s", id, diff)
		}
	}
}

func TestAClusterBeginsInWhicheverOrderItsNodesStart(t *testing.T) {
	for _, order := range [][]kafka.BrokerID{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				for _, id := range order {
					c.start(id)
					time.Sleep(time.Second)
				}
				begun := time.Now()
				leader := c.ready()
				if took := time.Since(begun); took > 2*time.Second {
					t.Errorf("the cluster took %v to begin", took)
				}
				c.voting(1, 2, 3)
				for _, id := range order {
					c.create(id, fmt.Sprint("by", id))
				}
				c.same("by1", "by2", "by3")
				for _, id := range order {
					img := c.nodes[id].store.Image()
					if img.Controller != leader.id || img.ClusterID.IsZero() {
						t.Errorf("node %d: the controller is %d, not %d; cluster %s", id, img.Controller, leader.id, img.ClusterID)
					}
				}
			})
		})
	}
}
