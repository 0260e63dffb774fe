package metastore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

// reporter reports this node's log position to the leader and adopts the leader's clock. If the leader has no address
// for this node, it also opens connections for the voters to use.
type reporter struct {
	store  *Store
	begun  time.Time
	offers map[string]context.CancelFunc // stops offering connections to a voter; keyed by its address
	wait   sync.WaitGroup
}

// report sends periodic reports to the leader until the store stops.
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

// once sends one report. It returns true if the leader has responded and this node is in raft's configuration, as a
// voter if it is meant to be one.
func (r *reporter) once(running *raft.Raft) (settled bool) {
	s := r.store
	ctx, cancel := context.WithTimeout(s.running, askTimeout)
	defer cancel()
	leader, cause := r.findLeader(ctx)
	s.leaderFound.Store(&leader)
	if leader.Address == "" {
		s.locator.suspect()
		s.waitsFor("the quorum has no leader" + cause)
		return false
	}
	message := reportMessage{lastIndex: running.LastIndex(), features: s.options.Cluster.Features}
	response, err := s.peers.CallNode(ctx, leader.ID, leader.Address, callReport, message.encode())
	var said reportResponse
	if err == nil {
		said, err = parseAccount(response)
	}
	if err != nil {
		s.locator.suspect()
		s.waitsFor("the leader is not responding: " + err.Error())
		r.checkCluster(err)
		return false
	}
	s.clock.follow(said.elapsedMs)
	if said.unreachable {
		r.offer(leader.Address)
	}
	server, follows := s.server(running)
	if !follows {
		s.waitsFor(said.rejection)
		return false
	}
	s.waitsFor(r.unheard(running))
	return server.Suffrage == raft.Voter || !s.isWanted()
}

// unheard is called when the leader responds to this node. It returns the likely cause if the leader's raft messages
// have not arrived for silentAfter, and otherwise "". The leader addresses a node by its node id and directory id, so
// only one of two clones of a node receives the log.
func (r *reporter) unheard(running *raft.Raft) string {
	if time.Since(r.begun) < silentAfter || time.Since(running.LastContact()) < silentAfter {
		return ""
	}
	id, at := r.store.options.NodeID, ""
	if r.store.options.Cluster.Listener == nil && r.store.isWanted() {
		return fmt.Sprintf("node %d is a voter, but has no controller listener: add controller to its process.roles and "+
			"the listener to its listeners, or run `firn cluster remove-voter %d`", id, id)
	}
	if address := r.store.replicationAddress(id, false); address != "" {
		at = " at " + address
	}
	return fmt.Sprintf("the leader responds, but its log does not arrive: either the network delays it, or another "+
		"process with node.id=%d and a copy of this node's disks%s receives it", id, at)
}

// findLeader returns the leader known to raft, or else asks the voters, in parallel because a call to a dead machine
// lasts until its timeout. It also asks the voters in the settings, which may have replaced all voters in the metadata.
// If it finds no leader, it returns the cause, if known.
func (r *reporter) findLeader(ctx context.Context) (leader quorum.Voter, cause string) {
	s := r.store
	if leader := s.leader(); leader != kafka.NoBroker && leader != s.options.NodeID {
		return quorum.Voter{ID: leader, Address: s.addressOf(leader)}, ""
	}
	var responses []response
	for _, voter := range slices.Concat(s.voters(), s.options.Cluster.Voters) {
		if voter.ID != s.options.NodeID &&
			!slices.ContainsFunc(responses, func(other response) bool { return other.address == voter.Address }) {
			responses = append(responses, response{address: voter.Address})
		}
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	var asking sync.WaitGroup
	for i := range responses {
		asking.Go(func() {
			got := &responses[i]
			got.by, got.said, got.err = s.greet(ctx, got.address)
			r.checkCluster(got.err)
			if got.leader().Address != "" {
				enough()
			}
		})
	}
	asking.Wait()
	for _, got := range responses {
		if leader := got.leader(); leader.Address != "" {
			return leader, ""
		}
	}
	// Do not diagnose too early: nodes that start together briefly have no leader.
	if cause = foreignCause(responses); cause == "" && time.Since(r.begun) >= quietFor {
		cause = s.leaderlessCause(responses)
	}
	return quorum.Voter{}, cause
}

// checkCluster stops a node whose cluster was replaced by another before the node received any metadata. After a
// restart, it joins the new cluster.
func (r *reporter) checkCluster(err error) {
	var rejection *peer.Rejection
	if errors.As(err, &rejection) && rejection.Reason == peer.AnotherCluster && r.store.isEmpty() {
		r.store.fail(errors.New("the cluster that this node joined disappeared before the node received its metadata: " +
			"restart the node to look for another"))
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

// offer keeps connections open to all voters, since any may become the leader, and to the current leader, which may not
// be among the known voters.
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
