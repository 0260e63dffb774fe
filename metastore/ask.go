package metastore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
)

// Serve implements rpc.Server. The handler is called only while this node leads the quorum, and its context is
// bound to that term (command.InTerm).
func (s *Store) Serve(kind rpc.Kind, handler rpc.Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.duties == nil {
		s.duties = map[rpc.Kind]rpc.Handler{}
	}
	invariant.Check(s.duties[kind] == nil, "RPC %q has two handlers", kind)
	s.duties[kind] = handler
}

func (s *Store) duty(kind byte) rpc.Handler {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.duties[kind]
}

// Ask sends an RPC to the active controller, the node that leads the metadata quorum. On success, the changes that the
// controller made are visible on this node. After ErrUnknownOutcome, the controller may or may not have handled the
// request.
func (s *Store) Ask(ctx context.Context, kind byte, question []byte) (response []byte, err error) {
	outcome := s.askLeader(ctx, kind, question)
	// If the controller returned an error, report that error even if this node has not caught up.
	if err := s.reach(ctx, outcome.index); err != nil && outcome.err == nil {
		return nil, fmt.Errorf("%w: %w: %w", ErrUnknownOutcome, ErrBehind, err)
	}
	response, _ = outcome.result.([]byte)
	return response, outcome.err
}

// ErrBehind is returned by Store.Ask, together with ErrUnknownOutcome, if the controller has handled the request
// successfully but this node has not caught up with the resulting changes.
var ErrBehind = errors.New("this node's metadata is behind")

// Ask is like Store.Ask, but does not wait for this node to apply the changes.
func (v ControllerView) Ask(ctx context.Context, kind byte, question []byte) (response []byte, err error) {
	outcome := v.askLeader(ctx, kind, question)
	response, _ = outcome.result.([]byte)
	return response, outcome.err
}

func (s *Store) askLeader(ctx context.Context, kind byte, question []byte) applied {
	try := func() applied { return s.askOnce(ctx, kind, question) }
	if s.options.Cluster == nil { // no other node can become the leader
		return try()
	}
	return s.untilLed(ctx, try)
}

func (s *Store) askOnce(ctx context.Context, kind byte, question []byte) (outcome applied) {
	var index uint64
	if s.leads.Load() {
		index, outcome = s.handleRPC(ctx, s.options.NodeID, kind, question)
	} else {
		index, outcome = s.callLeader(ctx, callAsk, append([]byte{kind}, question...))
	}
	outcome.index = index
	return outcome
}

// handleRPC runs the handler of an RPC on the quorum leader. It returns the outcome, and the log index that the calling
// node must reach to see the handler's changes.
func (s *Store) handleRPC(ctx context.Context, from kafka.BrokerID, kind byte, question []byte) (uint64, applied) {
	if !s.isReady() {
		return 0, applied{err: ErrNotLeader}
	}
	duty := s.duty(kind)
	if duty == nil { // the node is starting, or runs another release
		return 0, applied{err: fmt.Errorf("the controller has no handler for RPC kind %q: %w", kind, ErrNotLeader)}
	}
	response, err := duty(command.InTerm(ctx, s.reign.Load()), from, question)
	return s.Latest().Index, applied{result: response, err: err}
}

// LeaderHeard returns raft's time of last contact: when this node last heard from the quorum leader, granted a vote, or
// stepped down as the leader. It is zero if none of these has happened.
func (s *Store) LeaderHeard() time.Time {
	running := s.raft.Load()
	if running == nil {
		return time.Time{}
	}
	return running.LastContact()
}

// LastCurrent returns the later of LeaderHeard and the time when this node last stopped leading the quorum. It is zero
// if both are.
func (s *Store) LastCurrent() time.Time {
	heard := s.LeaderHeard()
	if led := s.ledUntil.Load(); led != nil && led.After(heard) {
		return *led
	}
	return heard
}
