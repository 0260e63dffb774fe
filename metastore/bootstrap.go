package metastore

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

const (
	// askInterval is how often a node without metadata polls the voters.
	askInterval = 200 * time.Millisecond
	// askTimeout limits a request for a voter's status or identity, and other short calls within the quorum.
	askTimeout = 2 * time.Second
	// reminderInterval is how often a waiting node logs the reason again.
	reminderInterval = time.Minute
	// quietFor is how long a node waits for the quorum before it logs a warning. A short wait is normal when nodes start
	// together.
	quietFor = 3 * time.Second
)

// form joins or creates a cluster if this node has no metadata yet. It returns nil once the node belongs to a cluster,
// or when ctx ends.
func (s *Store) form(ctx context.Context) error {
	if s.options.Cluster == nil || !s.isEmpty() {
		return nil
	}
	mayFound := s.options.Cluster.MayFound
	for {
		self := s.greeting().status(s.options.NodeID, s.Directory())
		self.AutoJoin = s.options.Cluster.AutoJoin
		responses := s.askVoters(ctx)
		self.Lowest = s.options.Cluster.LowestLevel
		decision := quorum.Form(self, responses)
		switch {
		case ctx.Err() != nil:
			return nil
		case decision.Action == quorum.Found && s.mayLeadElsewhere():
			decision.Reason = fmt.Sprintf("%s resolves to this node, and may resolve to others later: if it is only this "+
				"node's address, set it as the controller's address in advertised.listeners; otherwise list the address of each "+
				"node",
				s.options.Cluster.Voters[0].Address)
		case decision.Action == quorum.Found && mayFound != nil:
			if err := mayFound(ctx); err != nil && ctx.Err() == nil {
				return err
			}
			mayFound = nil
			continue // mayFound may have blocked for a long time, so ask the voters again
		case decision.Action == quorum.Found:
			if err := s.chooseLevel(responses); err != nil {
				return err
			}
			return s.begin()
		case decision.Action == quorum.Join:
			s.options.Logger.Info("joining cluster", "cluster", decision.Cluster.String())
			return s.storeClusterID(decision.Cluster)
		}
		s.waitsFor(decision.Reason)
		select {
		case <-time.After(askInterval):
		case err := <-s.failed:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// mayLeadElsewhere reports whether the only configured voter is an address without an id that is not known to be this
// node's. The node must not create a cluster then: the address may be a service name that at first resolves to each
// node itself, so that each would create its own cluster.
func (s *Store) mayLeadElsewhere() bool {
	voters := s.options.Cluster.Voters
	return len(voters) == 1 && voters[0].ID == kafka.NoBroker && s.options.Cluster.OwnAddress == ""
}

// begin creates a cluster with this node as its sole voter. The other configured voters replicate its log and are then
// promoted, as when nodes join a standalone node.
func (s *Store) begin() error {
	if founding := s.options.Cluster.Founding; founding != nil {
		if err := founding(); err != nil {
			return err
		}
	}
	cluster := kafka.NewUUID()
	s.options.Logger.Info("creating new cluster", "cluster", cluster.String())
	if len(s.options.Cluster.Voters) > 1 {
		if err := s.stable.Set([]byte(foundingKey), []byte{1}); err != nil {
			return err
		}
		s.founding.Store(true)
	}
	if err := s.storeClusterID(cluster); err != nil {
		return err
	}
	return s.bootstrap(peer.DirectoryAddress(s.Directory()))
}

// askVoters requests the status of the other configured voters in parallel.
func (s *Store) askVoters(ctx context.Context) []quorum.Response {
	var responses []quorum.Response
	for _, voter := range s.options.Cluster.Voters {
		if voter.ID != s.options.NodeID {
			responses = append(responses, quorum.Response{Voter: voter})
		}
	}
	var asking sync.WaitGroup
	for i := range responses {
		asking.Go(func() {
			if responses[i].Voter.ID == kafka.NoBroker {
				responses[i].Status, responses[i].Err = s.find(ctx, responses[i].Voter.Address)
			} else {
				responses[i].Status, responses[i].Err = s.ask(ctx, responses[i].Voter.Address)
			}
		})
	}
	asking.Wait()
	s.identify(responses)
	return slices.DeleteFunc(responses, func(response quorum.Response) bool {
		return response.Err == nil && response.Status.Directory == s.Directory()
	})
}

// find requests the status of the node at an address that is configured without an id. The address must resolve to one
// node, or later messages could reach the wrong one.
func (s *Store) find(ctx context.Context, address string) (quorum.Status, error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return quorum.Status{}, err
	}
	hosts, err := s.options.Cluster.Network.LookupHost(ctx, name)
	if err != nil {
		return quorum.Status{}, err
	}
	found := map[kafka.BrokerID]quorum.Status{}
	for _, host := range hosts {
		if status, failure := s.ask(ctx, net.JoinHostPort(host, port)); failure == nil {
			found[status.ID] = status
		} else if err == nil {
			err = failure
		}
	}
	switch nodes := slices.Sorted(maps.Keys(found)); len(nodes) {
	case 0:
		return quorum.Status{}, err
	case 1:
		return found[nodes[0]], nil
	default:
		return quorum.Status{}, fmt.Errorf("it resolves to the nodes %v: list the address of each instead", nodes)
	}
}

func (s *Store) ask(ctx context.Context, address string) (quorum.Status, error) {
	by, said, err := s.greet(ctx, address)
	return said.status(by.Node, by.Directory), err
}

// identify records the ids of the nodes that responded at addresses configured without an id.
func (s *Store) identify(responses []quorum.Response) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range responses {
		if responses[i].Voter.ID == kafka.NoBroker && responses[i].Err == nil {
			responses[i].Voter.ID = responses[i].Status.ID
			s.found[responses[i].Voter.Address] = responses[i].Status.ID
		}
	}
}

func (s *Store) greet(ctx context.Context, address string) (peer.Identity, greeting, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	by, response, err := s.peers.Call(ctx, address, kafka.UUID{}, callGreet, []byte{greetingWithLevel})
	if err != nil {
		return by, greeting{}, err
	}
	said, err := parseGreeting(response)
	return by, said, err
}

// greeting returns this node's response to callGreet: its view of the cluster id, the leader and the voters.
func (s *Store) greeting() greeting {
	said := greeting{owner: s.options.Cluster.Owner, leader: s.trustedLeader(), level: s.options.Cluster.InitialLevel}
	for _, voter := range s.listed() {
		said.listed = append(said.listed, command.Voter(voter))
	}
	if !s.isEmpty() {
		said.cluster, said.level = s.self().Cluster, highestLevel(s.options.Cluster.Features)
		for _, voter := range s.voters() {
			said.wanted = append(said.wanted, command.Voter(voter))
		}
	}
	return said
}

// waitsFor records why this node is waiting for the quorum, or "" if it is not. After quietFor, it logs the reason
// whenever it changes, and every reminderInterval. The reason also appears in the errors of callers that wait for the
// metadata.
func (s *Store) waitsFor(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reason == "" {
		s.waitsSince = time.Now()
	}
	s.reason = reason
	if reason == "" || time.Since(s.waitsSince) < quietFor ||
		reason == s.logged && time.Since(s.loggedAt) < reminderInterval {
		return
	}
	s.logged, s.loggedAt = reason, time.Now()
	s.options.Logger.Warn("metadata quorum is incomplete", "reason", reason)
}

func nodeOf(id raft.ServerID) kafka.BrokerID {
	node, err := parseServerID(id)
	if err != nil {
		return kafka.NoBroker
	}
	return node
}
