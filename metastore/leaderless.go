package metastore

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

// response is the result of greeting the node at an address.
type response struct {
	address string
	by      peer.Identity
	said    greeting
	err     error
}

// leader returns the leader that the responding node reported. It returns the zero value if the greeting failed, or did
// not include a leader with its address.
func (r response) leader() quorum.Voter {
	for _, wanted := range r.said.wanted {
		if r.err == nil && wanted.ID == r.said.leader {
			return quorum.Voter(wanted)
		}
	}
	return quorum.Voter{}
}

// foreignCause returns a clause to append to an error message if a responding node belongs to another cluster, and
// otherwise "".
func foreignCause(responses []response) string {
	for _, r := range responses {
		var rejection *peer.Rejection
		if errors.As(r.err, &rejection) && rejection.Reason == peer.AnotherCluster {
			return fmt.Sprintf(", and node %d at %s belongs to a different cluster than this node: the node that is to join "+
				"the other must start with empty directories", rejection.By.Node, r.address)
		}
	}
	return ""
}

// leaderlessCause explains why no leader is elected, and what to do. It returns "" if a majority of voters is
// available.
func (s *Store) leaderlessCause(responses []response) string {
	responses = append(responses, response{by: s.self(), said: s.greeting()})
	voters := s.electorate(responses)
	var faults, lost []string
	for _, voter := range voters {
		at := slices.IndexFunc(responses, func(r response) bool { return r.err == nil && r.by.Node == voter.ID })
		switch {
		case at < 0:
			faults = append(faults, fmt.Sprintf("node %d at %s is not responding", voter.ID, s.addressIn(responses, voter.ID)))
		case responses[at].said.cluster.IsZero(),
			!voter.Directory.IsZero() && voter.Directory != responses[at].by.Directory:
			faults = append(faults, fmt.Sprintf("node %d has lost its metadata", voter.ID))
			lost = append(lost, fmt.Sprint(voter.ID))
		}
	}
	majority := len(voters)/2 + 1
	if len(faults) == 0 || len(voters)-len(faults) >= majority {
		return ""
	}
	cause := fmt.Sprintf(": it needs %d of its %d voters, but %s", majority, len(voters), strings.Join(faults, " and "))
	if len(voters)-len(lost) >= majority {
		return cause + ": start the voters that are not responding, or check the network and their addresses in the " +
			"settings. If they are permanently lost, see `firn cluster recover --help`"
	}
	return fmt.Sprintf("%s: restart them with their old disks. If those are permanently lost, stop a node that still "+
		"has its metadata and run `firn cluster recover --lost %s` with its settings", cause, strings.Join(lost, ","))
}

// electorate returns the voters in this node's raft configuration, sorted by id. If there are none, it returns the
// desired voters that another node has reported.
func (s *Store) electorate(responses []response) []quorum.Server {
	voters := slices.DeleteFunc(servers(s.raft.Load().GetConfiguration().Configuration()),
		func(server quorum.Server) bool { return !server.Votes })
	for i := 0; len(voters) == 0 && i < len(responses); i++ {
		for _, wanted := range responses[i].said.wanted {
			voters = append(voters, quorum.Server{ID: wanted.ID})
		}
	}
	slices.SortFunc(voters, func(a, b quorum.Server) int { return int(a.ID - b.ID) })
	return voters
}

// addressIn returns a voter's address for use in a message. If this node does not know the address, it looks in
// responses, and finally returns a placeholder.
func (s *Store) addressIn(responses []response, node kafka.BrokerID) string {
	if address := s.addressOf(node); address != "" {
		return address
	}
	for _, r := range responses {
		for _, wanted := range r.said.wanted {
			if wanted.ID == node {
				return wanted.Address
			}
		}
	}
	return "an unknown address"
}
