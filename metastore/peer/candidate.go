package peer

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// admitCandidate rewrites a vote request so that a node without a leader can vote for a candidate that it does not yet
// know as a voter. The Raft algorithm requires this (section 4.1 of Ongaro's dissertation), or a running majority may
// never elect a leader. hashicorp/raft rejects such a candidate by its id, so the id is replaced with that of a known
// voter. This is safe because the library uses the id for nothing else: it records a vote by the candidate's address,
// and still compares terms and logs.
func (t *Transport) admitCandidate(request any) {
	var header *raft.RPCHeader
	switch vote := request.(type) {
	case *raft.RequestPreVoteRequest:
		header = &vote.RPCHeader
	case *raft.RequestVoteRequest:
		header = &vote.RPCHeader
	}
	local := t.local.Load()
	if header == nil || local == nil {
		return
	}
	if leader, _ := (*local).LeaderWithID(); leader != "" {
		return
	}
	for _, server := range (*local).GetConfiguration().Configuration().Servers {
		if server.Suffrage == raft.Voter {
			header.ID = []byte(server.ID)
			return
		}
	}
}

var errNoVoter = errors.New("this node is not a voter, and cannot take over the leadership")

// isLateTransfer reports whether request is a leadership transfer to this node after it has lost its vote.
// hashicorp/raft would start an election regardless.
func (t *Transport) isLateTransfer(request any) bool {
	local := t.local.Load()
	if _, transfers := request.(*raft.TimeoutNowRequest); !transfers || local == nil {
		return false
	}
	return slices.ContainsFunc((*local).GetConfiguration().Configuration().Servers, func(server raft.Server) bool {
		return server.Address == t.LocalAddr() && server.Suffrage != raft.Voter
	})
}

// StandWithoutVote makes this node start an election although its latest raft configuration gives it no vote. Do not
// call it if that configuration is known to be committed: hashicorp/raft makes a non-voting leader step down only at
// the moment it commits the configuration.
func (t *Transport) StandWithoutVote() error {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	_, err := t.deliver(raft.RPC{Command: request})
	return err
}
