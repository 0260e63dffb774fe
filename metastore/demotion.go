package metastore

import (
	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/peer"
)

// With two voters, a leader that demotes itself to a non-voter can lose the leadership before the other voter has
// received that configuration change. The other voter then still needs the demoted node's vote, but is refused because
// its log is shorter. The demoted node must therefore keep standing for election until the change is committed (section
// 4.2.2 of Ongaro's dissertation). hashicorp/raft does not do so.

// completeDemotion runs until the store stops. It starts an election if this node's demotion to a non-voter is
// uncommitted and the sole remaining voter has no leader. The condition must hold in two consecutive checks, which
// gives that voter time to elect itself if it did receive the demotion.
func (s *Store) completeDemotion(running *raft.Raft, transport *peer.Transport) {
	if s.options.Cluster == nil {
		return
	}
	for before := false; s.pause(raftNotices); {
		stuck := s.soleVoterHasNoLeader(running) && s.hasUncommittedConfiguration(running)
		if stuck && before {
			s.options.Logger.Warn("standing for election to complete a change of the voters that the remaining voter lacks")
			if err := transport.StandWithoutVote(); err != nil {
				s.options.Logger.Warn("failed to stand for election", "err", err)
			}
		}
		before = stuck && !before
	}
}

// soleVoterHasNoLeader reports whether this node is a non-voter without a leader, and the only voter responds that it
// has no leader either.
func (s *Store) soleVoterHasNoLeader(running *raft.Raft) bool {
	if s.leader() != kafka.NoBroker || running.State() != raft.Follower {
		return false
	}
	voters := s.fellowVoters(running)
	if own, listed := s.server(running); !listed || own.Suffrage == raft.Voter || len(voters) != 1 {
		return false
	}
	by, said, err := s.greet(s.running, s.addressOf(voters[0].ID))
	return err == nil && by.Directory == voters[0].Directory && said.leader == kafka.NoBroker
}

// hasUncommittedConfiguration reports whether the log has a configuration entry that is not known to be committed.
func (s *Store) hasUncommittedConfiguration(running *raft.Raft) bool {
	committed := max(running.CommitIndex(), s.Latest().Index)
	var entry raft.Log
	for _, index := s.logRange(); index > committed && s.log.GetLog(index, &entry) == nil; index-- {
		if entry.Type == raft.LogConfiguration {
			return true
		}
	}
	return false
}
