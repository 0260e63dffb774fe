package metastore

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// follow tracks the quorum leader and notifies the watchers, until the store stops.
func (s *Store) follow(quorum *raft.Raft, leadership <-chan bool) {
	observations := make(chan raft.Observation, 1)
	observations <- raft.Observation{} // a leader may be known before the observer is registered
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		_, isLeader := o.Data.(raft.LeaderObservation)
		return isLeader
	})
	quorum.RegisterObserver(observer)
	defer quorum.DeregisterObserver(observer)
	told := kafka.NoBroker
	for {
		select {
		case leads := <-leadership:
			if !leads {
				s.stepDown()
			} else if s.takeOver(quorum) {
				told = s.options.NodeID
			}
		case <-s.suspension:
			if s.suspended.Load() && s.leads.Load() {
				s.stepDown()
			} else if !s.suspended.Load() && !s.leads.Load() && quorum.State() == raft.Leader && s.takeOver(quorum) {
				told = s.options.NodeID // no other leader was elected during the suspension
			}
		case <-observations: // later observations may have been dropped, so read the current leader
		case <-s.stopping:
			return
		}
		leader := s.leader()
		if leader == s.options.NodeID && !s.leads.Load() {
			leader = kafka.NoBroker // this node has won the election, but is not acting as the leader
		}
		if leader != told {
			told = leader
			var term uint64
			if leader == s.options.NodeID {
				term = s.reign.Load()
			}
			s.publishController(leader, term)
		}
	}
}

// transferPoll is how often a new leader checks whether a leadership transfer, which blocks all commands, has ended.
const transferPoll = 50 * time.Millisecond

// takeOver prepares this node to act as the new leader, and reports whether it succeeded. It first waits until all
// committed entries are applied.
func (s *Store) takeOver(quorum *raft.Raft) bool {
	start, term := time.Now(), quorum.CurrentTerm()
	err := quorum.Barrier(0).Error()
	if err == nil {
		s.publishController(s.options.NodeID, term)
		err = s.nameCluster(quorum)
	}
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) && s.pause(transferPoll) {
		// If the transfer fails, this node stays the leader, and raft reports no change.
		return !s.suspended.Load() && s.takeOver(quorum)
	}
	if err != nil {
		s.lostLeadership("lost leadership of the metadata quorum before it was established", "err", err)
		return false
	}
	s.clock.lead(s.Latest().ElapsedMs)
	s.metrics.leader.Set(1)
	s.members.begin()
	s.reign.Store(term)
	s.options.Logger.Info("became leader of the metadata quorum",
		"applied", s.Latest().Index, "topics", s.Latest().TopicCount(), "took", time.Since(start))
	s.leads.Store(true)
	s.changed.raise()
	return true
}

// nameCluster applies FirstCommands, which store the cluster id in the metadata. It does nothing if the metadata
// already has a cluster id, or if this node's identity has none.
func (s *Store) nameCluster(quorum *raft.Raft) error {
	id := s.identity.Load().Cluster
	if id.IsZero() || !s.Latest().ClusterID.IsZero() {
		return nil
	}
	level, err := s.chosenLevel()
	if err != nil {
		return err
	}
	for _, cmd := range FirstCommands(id, level) {
		future := quorum.Apply(command.Encode(cmd), 0)
		if err := future.Error(); err != nil {
			return err
		}
		outcome := future.Response().(*applied)
		if outcome.err != nil {
			return outcome.err
		}
	}
	return nil
}

const (
	// producerIDSpan is the size of the range of producer ids that a new cluster picks at random. A cluster that uses more
	// ids may collide with another cluster.
	producerIDSpan = 1 << 32
	// producerIDSpans is the number of spans below 2^53, the limit for clients that hold numbers as doubles.
	producerIDSpans = 1 << (53 - 32)
)

// FirstProducerID returns a command that starts a new cluster's producer ids at a random multiple of producerIDSpan.
// This makes collisions unlikely if its logs are later combined with those of another cluster.
func FirstProducerID() command.SetNextProducerID {
	id := kafka.NewUUID()
	span := binary.BigEndian.Uint64(id[:]) % producerIDSpans
	return command.SetNextProducerID{AtLeast: int64(span) * producerIDSpan}
}

func (s *Store) stepDown() {
	if s.leads.Swap(false) {
		s.ledUntil.Store(new(time.Now()))
	}
	s.clock.stop()
	s.metrics.leader.Set(0)
	s.lostLeadership("lost leadership of the metadata quorum")
	s.changed.raise()
}

// lostLeadership logs a loss of leadership, at debug level during shutdown.
func (s *Store) lostLeadership(message string, args ...any) {
	level := slog.LevelWarn
	if isClosed(s.stopping) {
		level = slog.LevelDebug
	}
	s.options.Logger.Log(context.Background(), level, message, args...)
}

// publishController queues a controller change for the watchers, behind the commands applied so far, and does not wait
// for its delivery. term is 0 unless this node is the controller.
func (s *Store) publishController(controller kafka.BrokerID, term uint64) {
	s.watchers.publish(update{controller: controller, term: term})
	if controller != kafka.NoBroker {
		s.succession.elected(controller)
	}
}

// ElapsedMs returns the cluster's running time in milliseconds, the clock used by commands. A new leader resumes it
// from the highest value in the log, which loses the time since that command. A wait measured with this clock may
// therefore take longer than intended, but never ends early. Followers copy the leader's clock, and do not advance
// theirs until they have heard from a leader.
func (s *Store) ElapsedMs() int64 { return s.clock.now() }

// elapsedClock is the clock behind Store.ElapsedMs. It adds monotonic time to a base value in milliseconds.
type elapsedClock struct {
	mu    sync.Mutex // guards the fields below
	base  int64
	since time.Time // when base was set; zero while the clock is stopped
	leads bool      // this node leads, so other nodes follow this clock
}

// lead starts the clock at base, the highest elapsed time in the log.
func (c *elapsedClock) lead(base int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base, c.since, c.leads = base, time.Now(), true
}

// follow sets the clock to the leader's time, unless this node has become the leader.
func (c *elapsedClock) follow(leaders int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.leads {
		c.base, c.since = leaders, time.Now()
	}
}

// stop pauses the clock until the next call to lead or follow.
func (c *elapsedClock) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base, c.since, c.leads = c.locked(), time.Time{}, false
}

func (c *elapsedClock) now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.locked()
}

func (c *elapsedClock) locked() int64 {
	if c.since.IsZero() {
		return c.base
	}
	return c.base + time.Since(c.since).Milliseconds()
}
