package metastore

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

// Cluster describes the nodes with which a store shares its metadata, and how it connects to them.
type Cluster struct {
	// Voters are the voters in the settings, which apply until the metadata lists voters. If the settings have only
	// addresses, the ids are kafka.NoBroker and are requested from the nodes. No cluster forms until each address resolves
	// to one node.
	Voters  []quorum.Voter
	Network network.Network
	// Listener accepts connections from other nodes, which start with peer.Magic. The store closes it. It is nil if the
	// node has no controller listener or failed to open an optional one, and during a quorum recovery.
	Listener net.Listener
	// Directory is the id in the metadata directory's meta.properties, or zero if it has none yet.
	Directory kafka.UUID
	// Features are the feature levels that this binary supports.
	Features []command.FeatureRange
	// InitialLevel is the highest feature level at which a new cluster with this node may start.
	InitialLevel int16
	// LowestLevel is the feature level below which this node creates no cluster, and commits only the quorum's own
	// membership and the commands of Store.Prepare.
	LowestLevel int16
	// Owner is the cluster that the log directories belong to, or zero if they are new.
	Owner kafka.UUID
	// AutoJoin is true if the node adds itself as a voter instead of waiting to be added.
	AutoJoin bool
	// OwnAddress is this node's advertised address. It is set if Voters is a single address without a node id, and the
	// settings show that this address belongs to this node.
	OwnAddress string
	// DiskTimeout is how long a write to the metadata disk may take before the disk counts as stalled. The node then
	// suspends its participation in the quorum, unless it is the only voter. 0 means no limit.
	DiskTimeout time.Duration
	// EarlyElections lets a voter start an election before raft's timeout if a majority agrees that the leader is dead or
	// silent.
	EarlyElections bool
	// MayFound, if not nil, checks whether this node may create a new cluster. It may block; the node polls the voters
	// again afterwards. An error stops the store.
	MayFound func(context.Context) error
	// Founding, if not nil, is called immediately before this node creates a cluster. An error prevents the creation.
	Founding func() error
}

// firn's own keys in raft's stable store. They are in the same database as the raft log and the vote, so that a node
// that loses its raft state also loses its identity.
const (
	// directoryKey holds the id of the metadata directory.
	directoryKey = "firn.directory"
	// clusterKey holds the id of the cluster that the raft log belongs to. It is written before the first log entry.
	clusterKey = "firn.cluster"
	// foundingKey is set on the node that created a cluster of several voters, until a majority of those voters can vote.
	foundingKey = "firn.founding"
)

// loadIdentity loads or creates the identity that this node presents to others. A standalone node does not store one.
func (s *Store) loadIdentity() error {
	identity := peer.Identity{Node: s.options.NodeID, Directory: kafka.NewUUID()}
	if s.options.Cluster == nil {
		s.identity.Store(&identity)
		return nil
	}
	stored, err := s.storedID(directoryKey)
	if err != nil {
		return err
	}
	if stored.IsZero() {
		if !s.options.Cluster.Directory.IsZero() && !s.isEmpty() {
			identity.Directory = s.options.Cluster.Directory
		}
		if err := s.stable.Set([]byte(directoryKey), identity.Directory[:]); err != nil {
			return err
		}
	} else {
		identity.Directory = stored
	}
	// Without metadata, ignore the stored cluster id: the cluster that the node was joining may no longer exist.
	if !s.isEmpty() {
		if identity.Cluster, err = s.storedID(clusterKey); err != nil {
			return err
		}
	}
	founding, err := s.stable.Get([]byte(foundingKey))
	s.founding.Store(len(founding) > 0)
	s.identity.Store(&identity)
	return err
}

func (s *Store) storedID(key string) (kafka.UUID, error) {
	var id kafka.UUID
	value, err := s.stable.Get([]byte(key))
	if err == nil && len(value) != 0 && len(value) != len(id) {
		err = fmt.Errorf("%s in %s is corrupt: it has %d bytes", key, s.options.Dir, len(value))
	}
	copy(id[:], value)
	return id, err
}

// Directory returns the id by which the quorum knows the metadata directory, and which a new meta.properties takes. A
// standalone store picks a new random id each time it is opened.
func (s *Store) Directory() kafka.UUID { return s.identity.Load().Directory }

// self returns this node's identity. A formerly standalone node has its cluster id only in the metadata.
func (s *Store) self() peer.Identity {
	identity := *s.identity.Load()
	if identity.Cluster.IsZero() {
		identity.Cluster = s.Latest().ClusterID
	}
	return identity
}

// storeClusterID durably records the cluster id. It is called before the node replicates that cluster's log.
func (s *Store) storeClusterID(cluster kafka.UUID) error {
	identity := *s.identity.Load()
	identity.Cluster = cluster
	if err := s.stable.Set([]byte(clusterKey), cluster[:]); err != nil {
		return err
	}
	s.identity.Store(&identity)
	return nil
}

// isEmpty reports whether this node has no metadata at all.
func (s *Store) isEmpty() bool {
	_, last := s.logRange()
	if last > 0 {
		return false
	}
	snapshots, err := s.snapshots.List()
	return err == nil && len(snapshots) == 0
}

// voters returns the desired voters: those in the metadata or, until it has any, the configured ones.
func (s *Store) voters() []quorum.Voter {
	img := s.Latest()
	if len(img.Voters) == 0 {
		return s.listed()
	}
	voters := make([]quorum.Voter, len(img.Voters))
	for i, voter := range img.Voters {
		voters[i] = quorum.Voter(voter)
		if at, moved := s.locator.location(voter); moved {
			voters[i].Address = at.address
		}
	}
	return voters
}

// listed returns the configured voters whose ids are known.
func (s *Store) listed() []quorum.Voter {
	s.mu.Lock()
	defer s.mu.Unlock()
	var voters []quorum.Voter
	for _, voter := range s.options.Cluster.Voters {
		if voter.ID == kafka.NoBroker {
			id, known := s.found[voter.Address]
			if !known {
				continue
			}
			voter.ID = id
			if id == s.options.NodeID {
				voter.Address = cmp.Or(s.options.Cluster.OwnAddress, voter.Address)
			}
		}
		voters = append(voters, voter)
	}
	return voters
}

// knowsVoters reports whether the ids of all desired voters are known.
func (s *Store) knowsVoters() bool {
	return len(s.Latest().Voters) > 0 || len(s.listed()) == len(s.options.Cluster.Voters)
}

// addressOf returns the address of a current or configured voter, or "" for any other node.
func (s *Store) addressOf(node kafka.BrokerID) string {
	for _, voters := range [][]quorum.Voter{s.voters(), s.listed()} {
		for _, voter := range voters {
			if voter.ID == node {
				return voter.Address
			}
		}
	}
	return ""
}

// replicationAddress returns the address to which a node's raft messages are sent. It returns "" for a node that does
// not vote and is not meant to, which opens the connections itself. The settings may still list such a node after it
// was removed from the voters and has lost its controller listener.
func (s *Store) replicationAddress(node kafka.BrokerID, votes bool) string {
	if !votes && !slices.Contains(voterIDs(s.voters()), node) {
		return ""
	}
	return s.addressOf(node)
}

// addressOfDirectory returns the network address of the raft server with the given metadata directory id, or "" if it
// is unknown or the server must open the connections itself.
func (s *Store) addressOfDirectory(directory kafka.UUID) string {
	running := s.raft.Load()
	if running == nil || s.options.Cluster == nil {
		return ""
	}
	for _, server := range running.GetConfiguration().Configuration().Servers {
		if server.Address == peer.DirectoryAddress(directory) {
			return s.replicationAddress(nodeOf(server.ID), server.Suffrage == raft.Voter)
		}
	}
	return ""
}

// leader returns the quorum leader as known to this node, or kafka.NoBroker.
func (s *Store) leader() kafka.BrokerID {
	running := s.raft.Load()
	if running == nil || s.suspended.Load() { // while suspended, raft may wrongly believe that it still leads
		return kafka.NoBroker
	}
	_, id := running.LeaderWithID()
	return nodeOf(id)
}

// server returns this node's entry in raft's configuration, matched by metadata directory id, and whether it has one.
func (s *Store) server(running *raft.Raft) (raft.Server, bool) {
	own := peer.DirectoryAddress(s.Directory())
	for _, server := range running.GetConfiguration().Configuration().Servers {
		if server.Address == own {
			return server, true
		}
	}
	return raft.Server{}, false
}
