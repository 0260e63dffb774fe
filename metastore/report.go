package metastore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

// reporter tells the leader how far this node is, takes over its clock and, if the leader knows no address of this
// node, offers connections to the voters.
type reporter struct {
	store  *Store
	begun  time.Time
	offers map[string]context.CancelFunc // by the voter's address
	wait   sync.WaitGroup
}

// report runs until the store stops.
func (s *Store) report(running *raft.Raft) {
	if s.options.Cluster == nil {
		return
	}
	r := &reporter{store: s, begun: time.Now(), offers: map[string]context.CancelFunc{}}
	defer r.wait.Wait()
	for {
		interval := joinInterval
		if s.leads.Load() || r.once(running) {
			interval = reportInterval
		}
		select {
		case <-time.After(interval):
		case <-s.stopping:
			return
		}
	}
}

// once reports once and tells whether this node is all that it ought to be.
func (r *reporter) once(running *raft.Raft) (settled bool) {
	s := r.store
	ctx, cancel := context.WithTimeout(s.running, askTimeout)
	defer cancel()
	leader, foreign := r.findLeader(ctx)
	s.leaderFound.Store(&leader)
	if leader.Address == "" {
		s.locator.suspect()
		s.waitsFor("nobody leads the quorum" + foreign)
		return false
	}
	message := reportMessage{lastIndex: running.LastIndex(), features: s.options.Cluster.Features}
	answer, err := s.peers.CallNode(ctx, leader.ID, leader.Address, callReport, message.encode())
	var said account
	if err == nil {
		said, err = parseAccount(answer)
	}
	if err != nil {
		s.locator.suspect()
		s.waitsFor("the leader does not answer: " + err.Error())
		r.checkCluster(err)
		return false
	}
	s.clock.follow(said.elapsedMs)
	if said.unreachable {
		r.offer(leader.Address)
	}
	server, follows := s.server(running)
	if !follows {
		s.waitsFor(said.refusal)
		return false
	}
	s.waitsFor(r.unheard(running))
	return server.Suffrage == raft.Voter || !s.isWanted()
}

// unheard says what may be wrong if the leader answers this node, which is to follow the log, and nothing of the log
// arrives: the leader sends it to an id and a directory, and so to only one of two copies.
func (r *reporter) unheard(running *raft.Raft) string {
	if time.Since(r.begun) < silentAfter || time.Since(running.LastContact()) < silentAfter {
		return ""
	}
	id, at := r.store.options.NodeID, ""
	if address := r.store.addressOf(id); address != "" {
		at = " at " + address
	}
	return fmt.Sprintf("the leader answers, and its log does not arrive: either the network holds it up, or another "+
		"process with node.id=%d and a copy of this node's disks%s gets it", id, at)
}

// findLeader finds the leader: by raft or, as long as that has heard from none, by asking the voters, all at once:
// those whose machines are off do not answer in time. All that the metadata has may be gone, and the settings name new
// ones. Without a leader it says who is of another cluster.
func (r *reporter) findLeader(ctx context.Context) (leader quorum.Voter, foreign string) {
	s := r.store
	if leader := s.leader(); leader != kafka.NoBroker && leader != s.options.NodeID {
		return quorum.Voter{ID: leader, Address: s.addressOf(leader)}, ""
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	var asking sync.WaitGroup
	var found atomic.Pointer[quorum.Voter]
	var refused atomic.Pointer[string]
	asked := map[string]bool{}
	for _, voter := range slices.Concat(s.voters(), s.options.Cluster.Voters) {
		if voter.ID == s.options.NodeID || asked[voter.Address] {
			continue
		}
		asked[voter.Address] = true
		asking.Go(func() {
			leader, err := r.leaderBy(ctx, voter.Address)
			var refusal *peer.Refusal
			if leader.Address != "" {
				found.Store(&leader)
				enough()
			} else if errors.As(err, &refusal) && refusal.Reason == peer.AnotherCluster {
				text := fmt.Sprintf(", and node %d at %s is of another cluster than this node: the one that is to join the "+
					"other must start on empty directories", refusal.By.Node, voter.Address)
				refused.Store(&text)
			}
		})
	}
	asking.Wait()
	if leader := found.Load(); leader != nil {
		return *leader, ""
	}
	if text := refused.Load(); text != nil {
		return quorum.Voter{}, *text
	}
	return quorum.Voter{}, ""
}

// leaderBy asks one node where the leader is.
func (r *reporter) leaderBy(ctx context.Context, address string) (quorum.Voter, error) {
	_, said, err := r.store.greet(ctx, address)
	r.checkCluster(err)
	if err != nil || said.leader == kafka.NoBroker {
		return quorum.Voter{}, err
	}
	for _, wanted := range said.wanted {
		if wanted.ID == said.leader {
			return quorum.Voter(wanted), nil
		}
	}
	return quorum.Voter{}, nil
}

// checkCluster stops a node that has joined a cluster of which it has nothing yet, and which has been replaced by
// another meanwhile: after a restart it joins that.
func (r *reporter) checkCluster(err error) {
	var refusal *peer.Refusal
	if errors.As(err, &refusal) && refusal.Reason == peer.AnotherCluster && r.store.isEmpty() {
		r.store.fail(errors.New("the cluster that this node has joined is gone before it had any of its metadata: " +
			"start the node again to look for another"))
	}
}

func (s *Store) isWanted() bool {
	for _, voter := range s.voters() {
		if voter.ID == s.options.NodeID {
			return true
		}
	}
	return false
}

// offer keeps connections open to all voters, any of which may lead, and to the leader, which may be none of those that
// this node knows.
func (r *reporter) offer(leader string) {
	addresses := map[string]bool{leader: true}
	for _, voter := range r.store.voters() {
		if voter.ID != r.store.options.NodeID {
			addresses[voter.Address] = true
		}
	}
	for address := range addresses {
		r.offerTo(address)
	}
	for address, stop := range r.offers {
		if !addresses[address] {
			stop()
			delete(r.offers, address)
		}
	}
}

func (r *reporter) offerTo(address string) {
	if r.offers[address] != nil {
		return
	}
	ctx, cancel := context.WithCancel(r.store.running)
	r.offers[address] = cancel
	r.wait.Go(func() { r.store.peers.Offer(ctx, address) })
}
