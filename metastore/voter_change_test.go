package metastore

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/peer"
)

func (c *cluster) removeVoter(id kafka.BrokerID) {
	c.t.Helper()
	if err := c.leader().store.RemoveVoter(c.t.Context(), id, c.nodes[id].store.Directory()); err != nil {
		c.t.Fatal(err)
	}
}

// The leader's settings still list the removed voter, as after the restore of a cluster with dedicated controllers.
func TestARemovedVoterRestartsWithoutItsListener(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		c.settledVoters(2)
		c.removeVoter(2)
		c.voting(1)
		c.stop(2)
		c.create(1, "after")
		c.voters = voterList(1)
		c.start(2)
		c.ready()
		c.same("after", "before")
	})
}

func TestAVoterElectsANodeWhosePromotionItHasMissed(t *testing.T) {
	for _, history := range []string{"known as an observer", "unknown"} {
		t.Run(history, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				c.listening = voterList(4)
				c.startEach(1, 2, 3)
				c.ready()
				c.voting(1, 2, 3)
				if history == "unknown" {
					c.stop(3)
				}
				c.start(4)
				c.ready()
				time.Sleep(time.Second)
				c.stop(3)
				if err := c.leader().store.AddVoter(t.Context(), 4, host(4)+":9093", time.Minute); err != nil {
					t.Fatal(err)
				}
				c.removeVoter(2)
				c.voting(1, 3, 4)
				c.create(4, "before")
				c.stop(2)
				c.crash(1)
				time.Sleep(5 * time.Second)

				c.start(3)
				c.ready()
				c.create(3, "after")
				c.same("after", "before")
			})
		})
	}
}

// onDemotion is a log that calls a function just before the leader acts on the removal of a voter.
type onDemotion func()

func (call onDemotion) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("it is not a configured voter")) {
		call()
	}
	return len(line), nil
}

// Voter change and voter that is down or cut off: a majority of the new voters elects a leader, even if one has missed
// the change. Removing the leader of two voters survives network faults and restarts.
func TestTheLeaderOfTwoVotersIsRemovedDuringANetworkFault(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		log := onDemotion(sync.OnceFunc(func() { c.cut(1, 2) }))
		for id := range kafka.BrokerID(2) {
			c.start(id+1, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(log, nil)) })
		}
		removed := c.ready().id
		c.voting(1, 2)
		c.removeVoter(removed)
		time.Sleep(10 * time.Second)
		c.memory.Disconnect(host(1), host(2))
		c.heal(1, 2)

		c.voting(3 - removed)
		c.create(3-removed, "after")
	})
}

func (c *cluster) settledVoters(count kafka.BrokerID) kafka.BrokerID {
	var ids []kafka.BrokerID
	for id := range count {
		c.start(id + 1)
		ids = append(ids, id+1)
	}
	c.ready()
	c.voting(ids...)
	c.create(1, "before")
	time.Sleep(10 * time.Second)
	return c.leader().id
}

func TestALeaderThatAcceptsNoNewConnectionsIsRemoved(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		removed := c.settledVoters(2)
		_ = c.nodes[removed].store.options.Cluster.Listener.Close()
		c.removeVoter(removed)
		c.voting(3 - removed)
		time.Sleep(5 * time.Second)
		c.create(3-removed, "after")
	})
}

// onLine is a log that calls a function for each line.
type onLine func(string)

func (call onLine) Write(line []byte) (int, error) {
	call(string(line))
	return len(line), nil
}

// The other voter cannot take over, so the leader demotes itself, and is cut off before it has replicated that.
func TestTheLeaderOfTwoVotersIsRemovedDespiteTwoFaults(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts=", restarts), func(t *testing.T) {
			inCluster(t, 2, func(t *testing.T, c *cluster) {
				var healed atomic.Bool
				log := onLine(func(line string) {
					switch {
					case healed.Load() || !strings.Contains(line, "change=demote"):
					case strings.Contains(line, "it is not a configured voter"):
						c.cut(1, 2)
					case strings.Contains(line, raft.ErrNotLeader.Error()): // the other's election has deposed it first
						c.heal(1, 2)
					}
				})
				for id := range kafka.BrokerID(2) {
					c.start(id+1, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(log, nil)) })
				}
				c.ready()
				c.voting(1, 2)
				time.Sleep(10 * time.Second)
				removed := c.leader().id
				_ = c.nodes[removed].store.options.Cluster.Listener.Close()
				c.removeVoter(removed)
				time.Sleep(20 * time.Second)
				if c.votes(removed) != 1 || c.votes(3-removed) != 2 {
					t.Fatalf("the removed node has %d voters, the other one %d", c.votes(removed), c.votes(3-removed))
				}
				healed.Store(true)
				if restarts {
					c.crash(removed)
					c.start(removed)
				}
				c.memory.Disconnect(host(1), host(2))
				c.heal(1, 2)

				time.Sleep(20 * time.Second)
				c.voting(3 - removed)
				c.create(3-removed, "after")
				if leader := c.leader().id; leader == removed {
					t.Errorf("node %d leads", leader)
				}
			})
		})
	}
}

// The request stands for the delayed TimeoutNow of an earlier leadership transfer.
func TestADemotedNodeRejectsTheLeadership(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.settledVoters(3)
		c.removeVoter(3)
		c.voting(1, 2)
		time.Sleep(5 * time.Second)
		c.same("before")
		sender := peer.NewTransport(dialOnly{c.leader().store.peers.Raft()}, time.Second)
		defer sender.End()
		defer sender.Close()
		request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
		target := peer.DirectoryAddress(c.nodes[3].store.Directory())
		err := sender.TimeoutNow(serverID(3), target, request, &raft.TimeoutNowResponse{})
		if err == nil || !strings.Contains(err.Error(), "not a voter") {
			t.Errorf("the transfer returns %v", err)
		}
	})
}

type dialOnly struct{ raft.StreamLayer }

func (dialOnly) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (dialOnly) Close() error              { return nil }

// Node 1 forgets the address of node 2 with its removal, so only node 2 can win an election.
func TestTheRemovalOfALeaderThatIsNotInTheSettingsSurvivesARestart(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.listening = voterList(2)
		c.settledVoters(1)
		log := onDemotion(sync.OnceFunc(func() { c.cut(1, 2) }))
		c.start(2, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(log, nil)) })
		if err := c.ready().store.AddVoter(t.Context(), 2, "n2:9093", time.Minute); err != nil {
			t.Fatal(err)
		}
		c.voting(1, 2)
		if err := c.leader().store.raft.Load().LeadershipTransfer().Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10300 * time.Millisecond)
		c.removeVoter(2)
		time.Sleep(10 * time.Second)
		c.stop(1)
		c.stop(2)
		c.memory.Disconnect(host(1), host(2))
		c.heal(1, 2)
		c.start(1)
		c.start(2)
		c.voting(1)
		c.create(1, "after")
	})
}
