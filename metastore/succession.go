package metastore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

const (
	// formerLeaderTimeout is how long a replaced leader has to answer a ping before the calls in flight to it are
	// canceled. They are not canceled at once, because after an orderly handover it still responds to them, and canceling
	// would leave their outcome unknown.
	formerLeaderTimeout = 250 * time.Millisecond
	// formerLeaderGrace is how long a replaced leader that is alive has to finish the calls in flight. The limit is needed
	// because a node with a hung disk responds to pings, but to nothing else.
	formerLeaderGrace = 2 * time.Second
)

var errLeaderReplaced = errors.New("the leader of the metadata quorum was replaced and does not respond")

// succession notifies in-flight calls to a leader when another leader is elected.
type succession struct {
	mu      sync.Mutex // guards tenures; no other lock is acquired while it is held
	tenures map[kafka.BrokerID]tenure
}

type tenure struct {
	ctx context.Context
	end context.CancelFunc
}

// tenureOf returns a context that is canceled the next time a node other than leader is elected.
func (s *succession) tenureOf(leader kafka.BrokerID) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, found := s.tenures[leader]
	if !found {
		if s.tenures == nil {
			s.tenures = map[kafka.BrokerID]tenure{}
		}
		t.ctx, t.end = context.WithCancel(context.Background())
		s.tenures[leader] = t
	}
	return t.ctx
}

func (s *succession) elected(leader kafka.BrokerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, t := range s.tenures {
		if id != leader {
			t.end()
			delete(s.tenures, id)
		}
	}
}

// callUntilReplaced sends a request to leader. If another node is elected in the meantime, it cancels the call after a
// short grace period.
func (s *Store) callUntilReplaced(ctx context.Context, leader quorum.Voter, kind byte, request []byte) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	tenure := s.succession.tenureOf(leader.ID)
	defer context.AfterFunc(tenure, func() {
		ping, stop := context.WithTimeout(ctx, formerLeaderTimeout)
		defer stop()
		if _, err := s.peers.CallNode(ping, leader.ID, leader.Address, callGreet, nil); err == nil || ping.Err() == nil {
			_ = retry.Sleep(ctx, formerLeaderGrace) // returns early when the call ends
		}
		cancel(errLeaderReplaced)
	})()
	response, err := s.peers.CallNode(ctx, leader.ID, leader.Address, kind, request)
	switch {
	case err == nil || tenure.Err() == nil:
		return response, err
	case errors.Is(err, peer.ErrNotSent) || kind == callIndex: // callIndex is safe to repeat at the new leader
		return nil, fmt.Errorf("%w: %w", peer.ErrNotSent, errLeaderReplaced)
	case context.Cause(ctx) == errLeaderReplaced:
		return nil, errLeaderReplaced
	}
	return nil, err
}
