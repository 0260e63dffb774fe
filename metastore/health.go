package metastore

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/stall"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

const (
	// transferRetry is the backoff after a leadership transfer that has failed.
	transferRetry = 5 * time.Second
	// transferPause is the minimum time between two leadership transfers by this node, unless it is unhealthy and the
	// metadata shows a healthy successor.
	transferPause = time.Minute
	// probeInterval is how often probeDisk writes to the leader's metadata disk, whether there are commands or not.
	probeInterval = time.Second
	// probeKey is the key in the stable space that probeDisk writes. Its value is empty and never read.
	probeKey = "firn.probe"
)

// Clustered reports whether the store is configured to replicate its metadata with other nodes, as opposed to running
// standalone.
func (s *Store) Clustered() bool { return s.options.Cluster != nil }

// DiskStalled reports whether a write to the metadata disk has been in progress for longer than Cluster.DiskTimeout.
func (s *Store) DiskStalled() bool { return s.stalled.Load() }

// SetUnhealthy sets whether this node is unhealthy, and so should hand the quorum leadership to a healthy voter.
func (s *Store) SetUnhealthy(unhealthy bool) { s.unhealthy.Store(unhealthy) }

// watchDisk suspends this node's participation in the quorum while its metadata disk is stalled. It never calls into
// raft's main loop, which may itself be blocked on the disk. A sole voter is not suspended, since no other node could
// replace it.
func (s *Store) watchDisk(running *raft.Raft, transport *peer.Transport) {
	if s.options.Cluster == nil || s.options.Cluster.DiskTimeout == 0 {
		return
	}
	for s.pause(stall.Interval) {
		stalled := max(s.db.Writes().Sample(), s.options.State.Writes().Sample()) >= s.options.Cluster.DiskTimeout
		s.stalled.Store(stalled)
		suspended := stalled && len(s.fellowVoters(running)) > 0
		if s.suspended.Swap(suspended) == suspended {
			continue
		}
		transport.Suspend(suspended)
		if suspended {
			s.options.Logger.Warn("suspended this node's participation in the metadata quorum: a write to the metadata disk "+
				"hangs",
				"timeout", s.options.Cluster.DiskTimeout)
		} else {
			s.options.Logger.Info("resumed this node's participation in the metadata quorum")
		}
		retry.Wake(s.suspension)
	}
}

// probeDisk periodically writes to the metadata disk while this node is the healthy leader of several voters. Otherwise
// a hung disk would go unnoticed until the next command, which is likely to be a partition failover that producers are
// waiting for.
func (s *Store) probeDisk(running *raft.Raft) {
	if s.options.Cluster == nil || s.options.Cluster.DiskTimeout == 0 {
		return
	}
	for s.pause(probeInterval) {
		if s.leads.Load() && !s.unhealthy.Load() && len(s.fellowVoters(running)) > 0 {
			_ = s.stable.Set([]byte(probeKey), nil) // a write that fails stops the store
		}
	}
}

func (s *Store) pause(wait time.Duration) (running bool) {
	select {
	case <-time.After(wait):
		return true
	case <-s.stopping:
		return false
	}
}

func (s *Store) fellowVoters(running *raft.Raft) []quorum.Server {
	return slices.DeleteFunc(servers(running.GetConfiguration().Configuration()), func(server quorum.Server) bool {
		return !server.Votes || server.ID == s.options.NodeID
	})
}

// yield runs until the store stops, and transfers the quorum leadership away whenever this node is unhealthy or
// unreachable.
//
// The metadata does not record the health of dedicated controllers. The leadership therefore goes to the voter with the
// next id, which passes it on if it is unhealthy too. If it returns within transferPause, all voters are presumed
// unhealthy, and this node keeps it until that pause has ended or the metadata shows a healthy voter.
func (s *Store) yield(running *raft.Raft) {
	if s.options.Cluster == nil {
		return
	}
	var last time.Time // the time of the last transfer
	for wait, failures := stall.Interval, 0; s.pause(wait); {
		wait = stall.Interval
		unhealthy := s.unhealthy.Load()
		var successors []quorum.Server
		var reason string
		if time.Since(last) >= transferPause {
			successors, reason = s.successors(running, unhealthy)
		}
		if len(successors) == 0 && unhealthy {
			successors, reason = s.successors(running, true)
			successors = slices.DeleteFunc(successors, s.mayBeUnhealthy)
		}
		if len(successors) == 0 {
			continue
		}
		// Sort by id, starting after this node's id and wrapping around.
		slices.SortFunc(successors, func(a, b quorum.Server) int {
			return cmp.Compare(uint32(a.ID-s.options.NodeID), uint32(b.ID-s.options.NodeID))
		})
		next := successors[failures%len(successors)]
		s.options.Logger.Warn("transferring leadership of the metadata quorum", "to", next.ID, "reason", reason)
		err := running.LeadershipTransferToServer(serverID(next.ID), peer.DirectoryAddress(next.Directory)).Error()
		if err != nil {
			s.options.Logger.Warn("failed to transfer leadership of the metadata quorum", "to", next.ID, "err", err)
			wait, failures = transferRetry, failures+1
			continue
		}
		wait, failures, last = transferRetry, 0, time.Now()
	}
}

// mayBeUnhealthy reports whether a voter is unhealthy or its health is unknown. The metadata records health only for
// live brokers.
func (s *Store) mayBeUnhealthy(voter quorum.Server) bool {
	broker, alive := s.Latest().Alive(voter.ID)
	return !alive || broker.Unhealthy()
}

// successors returns the voters to which this node should transfer the quorum leadership, and the reason. It returns
// none unless this node leads and is either unhealthy or unreachable by all other voters.
func (s *Store) successors(running *raft.Raft, unhealthy bool) (voters []quorum.Server, reason string) {
	if !s.isReady() {
		return nil, ""
	}
	voters, reports, img := s.fellowVoters(running), s.members.latest(), s.Latest()
	silent := func(voter quorum.Server) bool { return time.Since(reports[voter.Directory].at) >= silentAfter }
	heard := func(voter quorum.Server) bool { return !silent(voter) }
	if s.members.leadsFor() >= silentAfter && !slices.ContainsFunc(voters, heard) {
		// Raft still works, over connections that the leader opens. But broker heartbeats cannot reach this node, so it would
		// fence every other broker.
		return voters, "no other voter can connect to this node"
	}
	behind := func(voter quorum.Server) bool { return !reports[voter.Directory].caughtUp }
	// A new leader waits up to silentAfter for all voters to report that they have caught up. Otherwise it would choose
	// whichever reports first.
	if !unhealthy || s.members.leadsFor() < silentAfter && slices.ContainsFunc(voters, behind) {
		return nil, ""
	}
	return slices.DeleteFunc(voters, func(voter quorum.Server) bool {
		broker, _ := img.Broker(voter.ID)
		return silent(voter) || behind(voter) || broker.Unhealthy()
	}), "this node is unhealthy"
}
