package metastore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

const (
	// leaderDeadAfter is the delay between two probes of the leader. It counts as dead only if both find that its process
	// is gone.
	leaderDeadAfter = 50 * time.Millisecond
	// leaderSilentAfter is how long a voter must hear nothing from the leader to consider it lost. A leader that has been
	// out of contact for a third of this time steps down by itself.
	leaderSilentAfter = 1500 * time.Millisecond
	// leaderReconnects is the time allowed for a live leader's closed connections to be reopened. It equals raft's leader
	// lease.
	leaderReconnects = 500 * time.Millisecond
	// raftNotices is how long the leader can be silent before raft's own election timeout has certainly expired.
	raftNotices = 3 * time.Second
	// leaderCheckInterval is the longest time between two checks of the leader.
	leaderCheckInterval = 500 * time.Millisecond
	// probeTimeout limits the status requests (callGreet) that a leaderWatch sends to the leader and to other voters.
	probeTimeout = 250 * time.Millisecond
	// candidacyStagger is the delay between the candidacies of successive voters, so that they do not split the vote.
	candidacyStagger = 250 * time.Millisecond
	// pollInterval is how often a voter that considers the leader lost asks the other voters who leads.
	pollInterval = 20 * time.Millisecond
)

// Contact returns whether another node is connected to this one, and when it was last heard from.
func (s *Store) Contact(node kafka.BrokerID) peer.Contact { return s.peers.Contact(node) }

// Disconnected returns a channel that is closed the next time that the last connection from any node closes.
func (s *Store) Disconnected() <-chan struct{} { return s.peers.Disconnected() }

// trustedLeader returns the leader, or kafka.NoBroker if this node considers it lost and has not heard from it since.
func (s *Store) trustedLeader() kafka.BrokerID {
	if heard := s.givenUp.Load(); heard != nil && heard.Equal(s.LeaderHeard()) {
		return kafka.NoBroker
	}
	return s.leader()
}

// leaderWatch starts an election before raft's timeout, if a majority of the voters have lost the leader.
type leaderWatch struct {
	store        *Store
	raft         *raft.Raft
	transport    *peer.Transport
	begun        time.Time
	alarmBackoff controller.AlarmBackoff
	leader       kafka.BrokerID // the last known leader, which raft forgets at its own timeout
	term         uint64         // the term of that leader
	connected    bool           // true once that leader has opened a connection to this node
	handled      time.Time      // LeaderHeard at the last call of replace, so that one loss is handled only once
	deposed      *deposedLeader // set while it is unknown whether the last election was a false alarm
}

type deposedLeader struct {
	id    kafka.BrokerID
	epoch int64 // its broker epoch, if it is registered as a broker
	at    time.Time
}

// watchLeader runs a leaderWatch until the store stops. While this node leads, it wakes only on events, unless the last
// early election still awaits review.
func (s *Store) watchLeader(running *raft.Raft, transport *peer.Transport) {
	if s.options.Cluster == nil || !s.options.Cluster.EarlyElections {
		return
	}
	w := &leaderWatch{store: s, raft: running, transport: transport, begun: time.Now(), leader: kafka.NoBroker}
	for {
		disconnected, changed := s.peers.Disconnected(), s.changed.wait()
		w.review()
		var next <-chan time.Time
		if wait := w.check(); !s.leads.Load() || w.deposed != nil {
			next = time.After(wait)
		}
		select {
		case <-next:
		case <-disconnected:
		case <-changed:
		case <-s.stopping:
			return
		}
	}
}

func (w *leaderWatch) now() int64 { return time.Since(w.begun).Milliseconds() }

// check replaces the leader if it is lost, and returns the time until the next check.
func (w *leaderWatch) check() time.Duration {
	s := w.store
	term := w.raft.CurrentTerm()
	if leader := s.leader(); leader != kafka.NoBroker {
		w.leader, w.term, w.connected = leader, term, w.connected && leader == w.leader
	}
	heard, factor := s.LeaderHeard(), w.alarmBackoff.Factor(w.now())
	// Granting a vote updates LeaderHeard. Silence after a vote must not start another election.
	electing := w.raft.CurrentTerm() != w.term
	if w.leader == kafka.NoBroker || w.leader == s.options.NodeID || electing || heard.Equal(w.handled) ||
		time.Since(heard) >= raftNotices {
		return leaderCheckInterval
	}
	if server, listed := s.server(w.raft); !listed || server.Suffrage != raft.Voter {
		return leaderCheckInterval
	}
	switch left := time.Duration(factor)*leaderSilentAfter - time.Since(heard); {
	case left <= 0:
		w.replace(heard, controller.Silent)
	case s.Contact(w.leader).Connected:
		w.connected = true
		return min(left, leaderCheckInterval)
	case !w.connected && time.Since(heard) < leaderReconnects:
		// The leader has never dialled this node: it reaches a voter that joined later over connections that the voter
		// opened. A proxy restart can close these while the leader is alive, so allow time to reconnect.
		return leaderReconnects - time.Since(heard)
	case w.gone(heard) && s.pause(time.Duration(factor)*leaderDeadAfter) && w.gone(heard):
		w.replace(heard, controller.Dead)
	}
	return leaderDeadAfter
}

// gone reports whether the leader's process seems to have died: its port refuses connections and it has none open to
// this node, or it responds but knows no leader, as after a restart. It returns false if the leader has been heard from
// since heard.
func (w *leaderWatch) gone(heard time.Time) bool {
	s := w.store
	ctx, cancel := context.WithTimeout(s.running, probeTimeout)
	defer cancel()
	by, said, err := s.greet(ctx, s.addressOf(w.leader))
	restarted := err == nil && by.Node == w.leader && said.leader == kafka.NoBroker
	return (restarted || peer.Refused(err) && !s.Contact(w.leader).Connected) && heard.Equal(s.LeaderHeard())
}

// stillLeads reports whether the leader responds again and has not stepped down.
func (w *leaderWatch) stillLeads() bool {
	ctx, cancel := context.WithTimeout(w.store.running, probeTimeout)
	defer cancel()
	by, said, err := w.store.greet(ctx, w.store.addressOf(w.leader))
	return err == nil && by.Node == w.leader && said.leader == w.leader
}

// replace marks the leader as lost and polls the other voters. If a majority has no leader, it stands for election when
// its turn comes. It gives up if this node hears from a leader or votes for a candidate, or once raft's own timeout is
// due. The poll substitutes for raft's pre-vote, which each voter would reject until its own timeout.
func (w *leaderWatch) replace(heard time.Time, cause controller.Cause) {
	s := w.store
	w.handled = heard
	s.givenUp.Store(&heard)
	defer s.givenUp.Store(nil)
	var agreed time.Time
	for time.Since(heard) < raftNotices {
		turn, majority := candidacyTurn(s.options.NodeID, w.leader, w.poll())
		// False alarm, such as a restart of a proxy in front of all voters.
		if majority && cause == controller.Dead && w.stillLeads() {
			return
		}
		// Check for raft requests in progress before reading LeaderHeard, which reflects a vote only once it is flushed.
		// Standing for election just after voting would depose the winner.
		busy := w.transport.Busy()
		switch {
		case !heard.Equal(s.LeaderHeard()) || w.raft.State() == raft.Leader:
			return
		case !majority:
			agreed = time.Time{}
		case agreed.IsZero():
			agreed = time.Now()
			w.deposed = &deposedLeader{id: w.leader, epoch: w.brokerEpoch(w.leader), at: agreed}
		}
		if majority && time.Since(agreed) >= time.Duration(turn)*candidacyStagger && w.raft.State() == raft.Follower &&
			!busy && !s.unhealthy.Load() {
			s.options.Logger.Warn("starting an early election: a majority of the voters have lost the leader of the "+
				"metadata quorum", "leader", w.leader, "cause", string(cause))
			s.metrics.earlyElections.Inc()
			if err := s.standForElection(w.transport); err != nil {
				s.options.Logger.Warn("failed to start an early election", "err", err)
			}
			return
		}
		if !s.pause(pollInterval) {
			return
		}
	}
}

// opinion is what another voter says about the leader.
type opinion struct {
	voter     kafka.BrokerID
	responded bool
	leader    kafka.BrokerID
}

// poll asks the other voters who leads. The lost leader is not asked.
func (w *leaderWatch) poll() []opinion {
	s := w.store
	ctx, cancel := context.WithTimeout(s.running, probeTimeout)
	defer cancel()
	voters := s.fellowVoters(w.raft)
	opinions := make([]opinion, len(voters))
	ask := func(voter quorum.Server) opinion {
		if voter.ID == w.leader {
			return opinion{voter: voter.ID}
		}
		by, said, err := s.greet(ctx, s.addressOf(voter.ID))
		return opinion{voter.ID, err == nil && by.Directory == voter.Directory, said.leader}
	}
	var asking sync.WaitGroup
	for i, voter := range voters {
		asking.Go(func() { opinions[i] = ask(voter) })
	}
	asking.Wait()
	return opinions
}

// candidacyTurn reports whether a majority of the voters, including self, have no leader. These voters stand for
// election in order of id, and turn is the number ahead of self. majority is false if any voter already follows a
// leader other than lost.
func candidacyTurn(self, lost kafka.BrokerID, others []opinion) (turn int, majority bool) {
	leaderless := []kafka.BrokerID{self}
	for _, other := range others {
		switch {
		case !other.responded, other.leader == lost:
		case other.leader == kafka.NoBroker:
			leaderless = append(leaderless, other.voter)
		default:
			return 0, false // a successor has been elected
		}
	}
	slices.Sort(leaderless)
	return slices.Index(leaderless, self), 2*len(leaderless) > len(others)+1
}

// review evaluates the last early election once raftNotices has passed. If the deposed leader has been heard from since
// and has not restarted, it records a false alarm, which lengthens the detection timeouts.
func (w *leaderWatch) review() {
	deposed := w.deposed
	if deposed == nil || time.Since(deposed.at) < raftNotices {
		return
	}
	w.deposed = nil
	if w.store.Contact(deposed.id).Heard.After(deposed.at) && w.brokerEpoch(deposed.id) == deposed.epoch {
		w.alarmBackoff.FalseAlarm(w.now())
	}
}

func (w *leaderWatch) brokerEpoch(id kafka.BrokerID) int64 {
	if broker, known := w.store.Latest().Broker(id); known {
		return broker.Epoch
	}
	return -1
}

// standForElection makes this voter a candidate now, without a pre-vote.
func (s *Store) standForElection(transport *peer.Transport) error {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	return transport.TimeoutNow(serverID(s.options.NodeID), transport.LocalAddr(), request, &raft.TimeoutNowResponse{})
}
