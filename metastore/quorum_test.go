package metastore

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func (c *cluster) quorum(id kafka.BrokerID) image.Quorum {
	c.t.Helper()
	state, err := c.nodes[id].store.Quorum(c.t.Context())
	if err != nil {
		c.t.Fatalf("node %d: %v", id, err)
	}
	return state
}

func TestEachNodeTellsWhereTheQuorumStands(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.start(7)
		leader := c.ready()
		c.voting(1, 2, 3)
		c.create(7, "a")
		time.Sleep(3 * time.Second)
		seen := time.Now().UnixMilli()
		index := leader.store.raft.Load().LastIndex()
		for _, id := range c.runningIDs() {
			state := c.quorum(id)
			if state.Leader != leader.id || state.Index != index || state.Term == 0 || len(state.Nodes) != 4 {
				t.Errorf("node %d says %+v, with the leader %d at %d", id, state, leader.id, index)
				continue
			}
			for _, node := range state.Nodes {
				want := image.QuorumNode{ID: node.ID, Directory: c.nodes[node.ID].store.Directory(), LastIndex: index}
				if node.ID != 7 {
					want.Address, want.Votes, want.Wanted = host(node.ID)+":9093", true, true
				}
				if diff := cmp.Diff(want, node, cmpopts.IgnoreFields(node, "HeardMs", "CaughtUpMs")); diff != "" {
					t.Errorf("node %d about node %d (-want +got):\n%s", id, node.ID, diff)
				}
				if seen-node.HeardMs > 2000 || seen-node.CaughtUpMs > 2000 {
					t.Errorf("node %d about node %d: heard at %d and caught up at %d, and it is %d",
						id, node.ID, node.HeardMs, node.CaughtUpMs, seen)
				}
			}
		}
	})
}

func TestTheQuorumTellsOfALaggardAndOfALostLeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		leader := c.ready()
		c.voting(1, 2, 3)
		away, other := leader.id%3+1, (leader.id+1)%3+1
		time.Sleep(2 * time.Second)
		left := time.Now().UnixMilli()
		c.crash(away)
		c.create(other, "while-it-is-away")
		time.Sleep(10 * time.Second)
		state := c.quorum(other)
		node, _ := state.Node(away)
		if !node.Votes || node.LastIndex == 0 || node.LastIndex >= state.Index || node.HeardMs == 0 ||
			node.HeardMs > left || node.CaughtUpMs > left {
			t.Errorf("node %d was lost at %d with index %d: %+v", away, left, state.Index, node)
		}
		c.crash(leader.id)
		state = c.quorum(other)
		if own, _ := state.Node(other); state.Leader != kafka.NoBroker || own.LastIndex == 0 || len(state.Nodes) != 3 {
			t.Errorf("without a leader node %d says %+v", other, state)
		}
	})
}

func TestOperatorsChangeWhoVotes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		leader := c.ready()
		c.voting(1, 2, 3)
		follower := c.nodes[leader.id%3+1].store
		rejected := func(what string, err error, code kafka.Errno) {
			t.Helper()
			if !errors.Is(err, code) {
				t.Errorf("%s: %v, not %v", what, err, code)
			}
		}
		rejected("a voter twice", follower.AddVoter(t.Context(), 3, "elsewhere:9093", 0), kafka.DuplicateVoter)
		rejected("an address without a port", follower.AddVoter(t.Context(), 4, "n4", 0), kafka.InvalidRequest)
		rejected("a stranger", follower.RemoveVoter(t.Context(), 4, kafka.UUID{}), kafka.VoterNotFound)
		rejected("no directory", follower.RemoveVoter(t.Context(), 3, kafka.UUID{}), kafka.InvalidRequest)
		rejected("another directory", follower.RemoveVoter(t.Context(), 3, id("strange")), kafka.VoterNotFound)

		if err := follower.AddVoter(t.Context(), 4, "n4:9093", 0); err != nil {
			t.Fatal(err)
		}
		state := c.quorum(follower.options.NodeID)
		if node, _ := state.Node(4); !node.Wanted || node.Votes || node.Address != "n4:9093" {
			t.Errorf("the new voter has not started yet: %+v", node)
		}
		c.voters = voterList(4)
		c.start(4)
		c.voting(1, 2, 3, 4)
		directory := c.nodes[leader.id].store.Directory()
		if err := follower.RemoveVoter(t.Context(), leader.id, directory); err != nil {
			t.Fatal(err)
		}
		var rest []kafka.BrokerID
		for _, id := range c.runningIDs() {
			if id != leader.id {
				rest = append(rest, id)
			}
		}
		c.voting(rest...)
		c.same()
	})
}

// As with Kafka's tool a voter is added only if it is there.
func TestAVoterThatIsWaitedFor(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.start(1)
		c.ready()
		err := c.nodes[1].store.AddVoter(t.Context(), 2, "n2:9093", 10*time.Second)
		if voters := c.nodes[1].store.Image().Voters; !errors.Is(err, kafka.RequestTimedOut) || len(voters) != 1 {
			t.Errorf("a node that does not run: %v, voters %v", err, voters)
		}
		c.voters = voterList(2)
		c.start(2)
		time.Sleep(time.Second)
		if err := c.nodes[1].store.AddVoter(t.Context(), 2, "n2:9093", 10*time.Second); err != nil || c.votes(1) != 2 {
			t.Errorf("a node that runs: %v, %d votes", err, c.votes(1))
		}
	})
}

// The data of a single node gets its first voters from the settings before an operator changes them.
func TestVotersAreAddedToASingleNode(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.start(1, func(options *Options) { options.Cluster = nil })
		c.ready()
		c.nodes[1].propose(command.InitCluster{ClusterID: id("alone")})
		err := c.nodes[1].store.AddVoter(t.Context(), 2, "n2:9093", 0)
		if !errors.Is(err, kafka.UnsupportedVersion) || len(c.nodes[1].store.Image().Voters) != 0 {
			t.Errorf("a node that listens to no other takes on a voter: %v", err)
		}
		if state := c.quorum(1); state.Leader != 1 || len(state.Nodes) != 1 || !state.Nodes[0].Votes ||
			state.Nodes[0].Directory != (kafka.UUID{}) || state.Nodes[0].LastIndex != state.Index {
			t.Errorf("a node alone says %+v", state)
		}
		c.stop(1)
		c.start(1)
		c.ready()
		if err := c.nodes[1].store.AddVoter(t.Context(), 2, "n2:9093", 0); err != nil {
			t.Fatal(err)
		}
		c.voters = voterList(2)
		c.start(2)
		c.voting(1, 2)
	})
}
