package peer

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// admitCandidate lets a node without a leader vote for a candidate whose promotion it has missed. Raft requires that
// (section 4.1 of Ongaro's dissertation), or a running majority may never elect a leader. The library rejects such a
// candidate by its id, so the request gets the id of a known voter. The library uses that id for nothing else: it
// records a vote by the candidate's address, and still compares terms and logs.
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

// isLateTransfer reports whether a request would make a demoted node stand for election, which the library allows.
func (t *Transport) isLateTransfer(request any) bool {
	local := t.local.Load()
	if _, transfers := request.(*raft.TimeoutNowRequest); !transfers || local == nil {
		return false
	}
	return slices.ContainsFunc((*local).GetConfiguration().Configuration().Servers, func(server raft.Server) bool {
		return server.Address == t.LocalAddr() && server.Suffrage != raft.Voter
	})
}

// StandWithoutVote makes this node a candidate although its newest configuration gives it no vote. That configuration
// must not be known as committed: the library ends such a leadership only when it commits it.
func (t *Transport) StandWithoutVote() error {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	_, err := t.deliver(raft.RPC{Command: request})
	return err
}
