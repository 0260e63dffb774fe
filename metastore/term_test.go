package metastore

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
)

func (c *cluster) startThree() *member {
	c.startEach(1, 2, 3)
	c.ready()
	c.voting(1, 2, 3)
	return c.leader()
}

// transfer makes another node the leader.
func (c *cluster) transfer(to kafka.BrokerID) {
	c.t.Helper()
	running := c.leader().store.raft.Load()
	for _, server := range running.GetConfiguration().Configuration().Servers {
		if server.ID == serverID(to) {
			if err := running.LeadershipTransferToServer(server.ID, server.Address).Error(); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	time.Sleep(time.Second)
	if leader := c.ready(); leader.id != to {
		c.t.Fatalf("node %d leads instead of node %d", leader.id, to)
	}
}

func TestDecisionIsValidOnlyInItsTerm(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		first := c.startThree()
		decide := func(when string, term uint64, want error) {
			t.Helper()
			next := first.store.Image().NextProducerID + 1
			_, err := first.store.Propose(command.InTerm(t.Context(), term), command.SetNextProducerID{AtLeast: next})
			if applied := c.ready().store.Image().NextProducerID == next; !errors.Is(err, want) || applied != (want == nil) {
				t.Errorf("%s: applied: %t, error: %v", when, applied, err)
			}
		}
		term := first.store.Image().ControllerTerm
		decide("in its term", term, nil)
		c.transfer(first.id%3 + 1)
		decide("under a successor", term, ErrNotLeader)
		decide("from the image of a follower", first.store.Image().ControllerTerm, ErrNotLeader)
		c.transfer(first.id)
		decide("in a later term of the same node", term, ErrNotLeader)
		decide("decided again", first.store.Image().ControllerTerm, nil)
	})
}

func TestLeaderResumesAfterItsDiskStallsDuringAFailedTransfer(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		leader := c.startThree()
		running, target := leader.store.raft.Load(), leader.id%3+1
		term := running.CurrentTerm()
		c.cut(leader.id, target)
		voters := running.GetConfiguration().Configuration().Servers
		to := voters[slices.IndexFunc(voters, func(voter raft.Server) bool { return voter.ID == serverID(target) })]
		transfer := running.LeadershipTransferToServer(to.ID, to.Address)
		for _, stalled := range []bool{true, false} {
			synctest.Wait()
			leader.store.suspended.Store(stalled)
			retry.Wake(leader.store.suspension)
		}
		if err := transfer.Error(); err == nil {
			t.Fatal("the transfer to an unreachable voter succeeded")
		}
		time.Sleep(time.Second)
		if running.CurrentTerm() != term {
			t.Fatal("an election has replaced the leader")
		}
		if _, err := leader.store.Propose(t.Context(), command.SetNextProducerID{AtLeast: 1}); err != nil {
			t.Fatal(err)
		}
	})
}

func TestRPCThatOutlastsItsTermIsDecidedByTheNextController(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		first := c.startThree()
		next := first.id%3 + 1
		for id, m := range c.nodes {
			m.store.Serve('t', func(ctx context.Context, _ kafka.BrokerID, _ []byte) ([]byte, error) {
				if id == first.id {
					c.transfer(next)
				}
				_, err := m.store.Propose(ctx, command.SetNextProducerID{AtLeast: 1})
				return []byte{byte(id)}, err
			})
		}
		if decider, err := first.store.Ask(t.Context(), 't', nil); err != nil || decider[0] != byte(next) {
			t.Errorf("decided by %v instead of node %d: %v", decider, next, err)
		}
	})
}
