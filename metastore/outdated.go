package metastore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
)

// errOutdated rejects a proposal below Cluster.LowestLevel. It makes an older node retry at the next leader.
var errOutdated = fmt.Errorf("this node is waiting for the upgrade of the metadata: %w", ErrNotLeader)

// outdated reports whether the metadata is below the level at which this node may change it. Older nodes may then be
// running, or may return.
func (s *Store) outdated() bool {
	return s.options.Cluster != nil && !s.Latest().Supports(s.options.Cluster.LowestLevel)
}

// Prepare is like Propose, but also works below Cluster.LowestLevel. It is for the commands that create or upgrade
// the metadata.
func (s *Store) Prepare(ctx context.Context, cmd command.Command) error {
	_, err := s.awaitTold(ctx, cmd, s.commitAtAnyLevel(ctx, cmd))
	return err
}

// Releases is what a node knows about the releases that the other nodes run.
type Releases struct {
	Leader kafka.BrokerID // the quorum leader, or kafka.NoBroker
	// OlderLeader is true if another node leads and supports no level above feature.Lowest.
	OlderLeader bool
	// Stale lists, in order, this node and the fenced brokers if their registrations lack feature.Lowest. They keep an
	// older leader from raising the level. It is set only with OlderLeader.
	Stale []kafka.BrokerID
	// Older lists, in order, the running nodes that do not support feature.Lowest. Only the leader's list is complete.
	Older []kafka.BrokerID

	Term   uint64        // the term in which this node leads, or 0; the following fields are set only if it does
	LedFor time.Duration // how long the other nodes have been able to report to it
	Single bool          // no other node replicates the log or is registered
}

// Releases returns what this node knows about the other nodes' releases. The leader counts a node as running if it has
// called within window.
func (s *Store) Releases(ctx context.Context, window time.Duration) Releases {
	term, err := s.Reign()
	if err != nil {
		return s.releasesAsFollower(ctx)
	}
	own := s.options.NodeID
	known := Releases{
		Leader: own, Term: term, LedFor: s.members.leadsFor(), Older: s.members.older(window),
		Single: len(s.raft.Load().GetConfiguration().Configuration().Servers) == 1,
	}
	for _, broker := range s.Latest().Brokers {
		known.Single = known.Single && broker.ID == own
	}
	return known
}

// releasesAsFollower asks the leader for its release. It relies on the registrations only under an older leader, which
// fences stopped brokers. Otherwise they may name the release that a waiting node ran before.
func (s *Store) releasesAsFollower(ctx context.Context) Releases {
	leader := s.leaderToCall()
	known := Releases{Leader: leader.ID}
	if leader.Address == "" {
		return known
	}
	_, said, err := s.greet(ctx, leader.Address)
	if known.OlderLeader = err == nil && said.level <= feature.Lowest; !known.OlderLeader {
		return known
	}
	if said.level < feature.Lowest {
		known.Older = append(known.Older, leader.ID) // a dedicated controller has no registration
	}
	for _, broker := range s.Latest().Brokers {
		switch {
		case highestLevel(broker.Features) >= feature.Lowest || broker.ID == leader.ID:
		case broker.ID == s.options.NodeID || broker.Fenced:
			known.Stale = append(known.Stale, broker.ID)
		default:
			known.Older = append(known.Older, broker.ID)
		}
	}
	slices.Sort(known.Stale)
	slices.Sort(known.Older)
	return known
}

// highestLevel returns the highest feature level among features.
func highestLevel[T command.FeatureRange | image.FeatureRange](features []T) int16 {
	for _, supported := range features {
		if supported := command.FeatureRange(supported); supported.Name == feature.Name {
			return supported.Max
		}
	}
	return 0
}

// YieldToOlder transfers the quorum leadership to a voter of an older release, if this node leads and such a voter has
// caught up.
func (s *Store) YieldToOlder() {
	if !s.leads.Load() {
		return
	}
	running, reports := s.raft.Load(), s.members.latest()
	for _, voter := range s.fellowVoters(running) {
		report := reports[voter.Directory]
		if !report.caughtUp || time.Since(report.at) >= silentAfter || highestLevel(report.features) > feature.Lowest {
			continue
		}
		s.options.Logger.Warn("transferring leadership of the metadata quorum", "to", voter.ID, "reason", errOutdated.Error())
		err := running.LeadershipTransferToServer(serverID(voter.ID), peer.DirectoryAddress(voter.Directory)).Error()
		if err == nil {
			return
		}
		s.options.Logger.Warn("failed to transfer leadership of the metadata quorum", "to", voter.ID, "err", err)
	}
}

// StopOlder returns a command that changes nothing, and that no release before 0.8 can decode. The state machine of
// such a node stops at it, and so does the node. Nothing else stops a dedicated controller, which has no registration.
func StopOlder() command.Command { return command.SaveOutcome{} }

// stopIfOlder appends StopOlder if a node replicates the log at feature.Lowest or above, and does not support it. That
// node may have received a snapshot instead of the upgrade's own StopOlder.
func (s *Store) stopIfOlder(ctx context.Context, from peer.Identity, features []command.FeatureRange) {
	if highestLevel(features) >= feature.Lowest || !s.Latest().Supports(feature.Lowest) ||
		!s.members.follows(from.Directory) {
		return
	}
	s.options.Logger.Warn("stopping a node that runs a release before 0.8; start it with this release", "node", from.Node)
	_ = s.append(ctx, StopOlder()) // after a failure, the node reports again
}

// hear records an RPC, such as a heartbeat, that arrives while the metadata is outdated.
func (m *members) hear(from peer.Identity) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.called[from] = time.Now()
}

// older returns the nodes that have reported or sent an RPC within window, unless they report feature.Lowest or more.
func (m *members) older(window time.Duration) []kafka.BrokerID {
	m.mu.Lock()
	defer m.mu.Unlock()
	nodes := map[kafka.BrokerID]bool{}
	note := func(node kafka.BrokerID, directory kafka.UUID, at time.Time) {
		if time.Since(at) < window && highestLevel(m.reports[directory].features) < feature.Lowest {
			nodes[node] = true
		}
	}
	for directory, report := range m.reports {
		note(report.node, directory, report.at)
	}
	for from, at := range m.called {
		note(from.Node, from.Directory, at)
	}
	return slices.Sorted(maps.Keys(nodes))
}
