package metastore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/peer"
)

const (
	// maxBatch is the maximum number of commands in one write to the raft log.
	maxBatch = 64
	// maxInFlight bounds the proposals that wait for raft; more wait in Propose.
	maxInFlight = 1024
	// cachedEntries is how many of the newest entries a leader keeps in memory for its followers.
	cachedEntries = 4 * maxBatch
	// transportTimeout bounds raft's calls to another node.
	transportTimeout = 2 * time.Second
	// commitTimeout is the idle time after which a leader sends AppendEntries in addition to heartbeats, so that a
	// returning node learns what it has missed. It does not delay new commit indexes, which the transport sends
	// immediately.
	commitTimeout = 250 * time.Millisecond
)

// Run runs the store until ctx ends or the store fails, and then stops it. Pending proposals still get a response.
func (s *Store) Run(ctx context.Context) error {
	defer s.stop()
	var telling, connecting sync.WaitGroup
	telling.Go(s.watchers.run)
	defer func() {
		s.watchers.end()
		telling.Wait()
	}()
	connecting.Go(s.peers.Run)
	defer func() {
		s.peers.Close()
		connecting.Wait()
	}()
	if err := s.form(ctx); err != nil || ctx.Err() != nil {
		return err
	}

	leadership := make(chan bool, 8)
	transport := peer.NewTransport(s.peers.Raft(), transportTimeout)
	s.machine.committed = transport.Committed
	var log raft.LogStore = s.log
	if s.options.Cluster != nil {
		// Cache the newest entries, so that they are not read from disk for each follower.
		log, _ = raft.NewLogCache(cachedEntries, s.log) // fails for a size of 0 only
	}
	defer s.comparisons.dropRequests()
	fsm := digestingMachine{s.machine, &s.comparisons}
	quorum, err := raft.NewRaft(s.raftConfig(leadership), fsm, log, s.stable.ForRaft(), s.snapshots, transport)
	if err != nil {
		return errors.Join(fmt.Errorf("start the metadata quorum: %w", err), transport.Close())
	}
	transport.SetLocal(quorum)
	transport.SetHistory(quorum, s.log)
	s.acks = transport.Acks()
	s.raft.Store(quorum)
	err = s.serve(ctx, quorum, transport, leadership)
	s.clock.stop()
	s.metrics.leader.Set(0)
	if quorum.State() == raft.Leader && len(quorum.GetConfiguration().Configuration().Servers) > 1 {
		// Hand over now, so that the voters need not wait for an election timeout. A failure is harmless.
		_ = quorum.LeadershipTransfer().Error()
	}
	ended := quorum.Shutdown()
	closed := transport.Close()
	s.peers.Close() // fails the calls that raft is still waiting for
	err = errors.Join(err, closed, ended.Error())
	transport.End()
	return err
}

// serve runs the background goroutines that depend on raft. It returns when all have ended, while raft is still
// running, so that every accepted proposal gets a result.
func (s *Store) serve(
	ctx context.Context, quorum *raft.Raft, transport *peer.Transport, leadership <-chan bool,
) error {
	inFlight := make(chan flight, maxInFlight)
	var parts sync.WaitGroup
	parts.Go(func() { s.submit(quorum, inFlight) })
	parts.Go(func() { s.completeProposals(inFlight) })
	parts.Go(func() { s.follow(quorum, leadership) })
	parts.Go(func() { s.report(quorum) })
	parts.Go(s.members.run)
	parts.Go(func() { s.watchDisk(quorum, transport) })
	parts.Go(func() { s.probeDisk(quorum) })
	parts.Go(func() { s.yield(quorum) })
	parts.Go(func() { s.watchLeader(quorum, transport) })
	parts.Go(func() { s.completeDemotion(quorum, transport) })
	parts.Go(s.reportDigests)
	parts.Go(s.locator.run)
	parts.Go(func() { s.watchLog(quorum) })
	defer parts.Wait()
	defer s.stop()
	if err := s.elect(quorum, transport); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-s.failed:
		return err
	}
}

func (s *Store) raftConfig(leadership chan<- bool) *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = serverID(s.options.NodeID)
	config.Logger = raftLogger{logger: s.options.Logger, stopping: s.stopping}
	config.NotifyCh = leadership
	config.MaxAppendEntries = maxBatch
	config.BatchApplyCh = true
	config.CommitTimeout = commitTimeout
	config.SnapshotThreshold = math.MaxUint64 // watchLog sets the real threshold
	config.SnapshotInterval = s.tuning.snapshotInterval
	config.ShutdownOnRemove = false
	config.NoLegacyTelemetry = true
	config.NoSnapshotRestoreOnStart = !s.restoreAtStart
	return config
}

// elect checks that the stored raft configuration is consistent with this node's id and settings. If this node is the
// only voter, it starts an election without waiting for the election timeout.
func (s *Store) elect(quorum *raft.Raft, transport *peer.Transport) error {
	configuration := quorum.GetConfiguration().Configuration()
	votes, own := 0, false
	for _, server := range servers(configuration) {
		// This node need not be listed: it may have been removed from the cluster, and can be added again.
		isOther := server.ID != s.options.NodeID
		if isOther && (server.Directory.IsZero() || server.Directory == s.Directory()) {
			return fmt.Errorf("the metadata in %s belongs to node %d, not to %d: restore the previous node.id",
				s.options.Dir, server.ID, s.options.NodeID)
		}
		if server.Votes {
			votes++
			own = own || !isOther
		}
	}
	switch {
	case votes == 1 && own:
	case s.options.Misconfigured != nil:
		return fmt.Errorf("the metadata in %s belongs to a cluster of several nodes, which this node cannot join: %w",
			s.options.Dir,
			s.options.Misconfigured)
	case s.options.Cluster == nil:
		return fmt.Errorf("the metadata in %s belongs to a cluster of several nodes, but none is configured: restore "+
			"controller.quorum.voters and the controller listener", s.options.Dir)
	default:
		return nil
	}
	if err := s.standForElection(transport); err != nil {
		// The failure only causes a delay: raft starts an election itself after its timeout.
		s.options.Logger.Warn("the only voter of the metadata quorum is still waiting to be elected", "err", err)
	}
	return nil
}
