package metastore

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

// handleCall handles a call from another node.
func (s *Store) handleCall(ctx context.Context, from peer.Identity, kind byte, request []byte) ([]byte, error) {
	switch kind {
	case callGreet:
		if string(request) == positionRequest {
			return s.encodePosition()
		}
		return s.greeting().encodeFor(request), nil
	case callReport:
		said, err := parseReport(request)
		if err != nil {
			return nil, err
		}
		if !s.leads.Load() {
			return nil, ErrNotLeader
		}
		s.stopIfOlder(ctx, from, said.features)
		return s.members.report(from, said).encode(), nil
	case callPropose:
		index, outcome := s.proposeFor(ctx, request)
		return encodeOutcome(index, outcome)
	case callIndex:
		index, err := s.committedIndex()
		return encodeOutcome(index, applied{err: err})
	case callAsk:
		if len(request) == 0 {
			return nil, errors.New("empty RPC request")
		}
		if s.outdated() {
			s.members.hear(from)
		}
		index, outcome := s.handleRPC(ctx, from.Node, request[0], request[1:])
		return encodeOutcome(index, outcome)
	}
	return nil, fmt.Errorf("RPC kind %q is not supported by release %s", kind, buildinfo.Release)
}

// proposeFor appends a command forwarded by another node, if this node is the leader.
func (s *Store) proposeFor(ctx context.Context, data []byte) (uint64, applied) {
	cmd, err := command.Decode(data)
	if err != nil {
		return 0, applied{err: fmt.Errorf("%w: %w", kafka.UnsupportedVersion, err)}
	}
	if !s.leads.Load() {
		// This includes a newly elected leader that has not yet initialized the cluster's elapsed-time clock.
		return 0, applied{err: ErrNotLeader}
	}
	if s.outdated() {
		return 0, applied{err: errOutdated}
	}
	outcome := s.append(ctx, cmd)
	return outcome.index, outcome
}

// committedIndex returns a log index at least as high as that of every command that any node has applied. It fails
// unless this node can confirm that it leads the quorum.
func (s *Store) committedIndex() (uint64, error) {
	if !s.isReady() {
		return 0, ErrNotLeader
	}
	index := s.newestCommand()
	if err := s.ConfirmLeader(); err != nil {
		return 0, err
	}
	return index, nil
}

// leaderToCall returns the quorum leader if that is another node. The address is empty if no such leader is known.
func (s *Store) leaderToCall() quorum.Voter {
	leader := quorum.Voter{ID: s.leader()}
	if leader.ID != kafka.NoBroker && leader.ID != s.options.NodeID {
		leader.Address = s.addressOf(leader.ID)
	}
	if found := s.leaderFound.Load(); leader.Address == "" && found != nil {
		return *found
	}
	return leader
}

// callLeader calls the leader and decodes the outcome. ErrNotLeader means that the call had no effect.
func (s *Store) callLeader(ctx context.Context, kind byte, request []byte) (uint64, applied) {
	leader := s.leaderToCall()
	if leader.Address == "" {
		return 0, applied{err: ErrNotLeader}
	}
	response, err := s.callUntilReplaced(ctx, leader, kind, request)
	if err == nil {
		var index uint64
		var outcome applied
		if index, outcome, err = parseOutcome(response); err == nil {
			return index, outcome
		}
	}
	return 0, applied{err: callFailure(err)}
}
