package metastore

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// WaitReady returns once this node has applied, and delivered to its watchers, every command that was acknowledged
// before the call. A leader first confirms its leadership, because it may have been replaced without noticing, for
// example while its process was paused.
func (s *Store) WaitReady(ctx context.Context) error {
	for {
		changed := s.changed.wait()
		if s.isReady() && (s.options.Cluster == nil || s.ConfirmLeader() == nil) && s.AwaitWatchers(ctx) == nil {
			return nil
		}
		var retry <-chan time.Time
		if s.options.Cluster != nil {
			if s.catchUp(ctx) == nil {
				return nil
			}
			retry = time.After(leaderRetry)
		}
		select {
		case <-changed:
		case <-retry:
		case <-s.stopping:
			return ErrStopped
		case <-ctx.Done():
			return s.NotReady(ctx.Err())
		}
	}
}

// isReady reports whether this node leads the quorum and is ready to act as the controller. The leader of a new cluster
// is not ready until a majority of the desired voters can vote, so that its decisions are not stored on only one disk.
func (s *Store) isReady() bool { return s.leads.Load() && !s.founding.Load() }

// ConfirmLeader checks with a majority of the voters that this node is the leader. If it returns nil, no other node had
// taken over before the call. Call it before each action that two nodes must not perform concurrently, such as a
// deletion.
func (s *Store) ConfirmLeader() error {
	term, running := s.reign.Load(), s.raft.Load()
	leads := func() bool { return s.isReady() && leadsIn(running, term) }
	if !leads() {
		return ErrNotLeader
	}
	others, needed := s.otherVoters(running)
	if needed == 0 {
		return nil
	}
	round := s.acks.NewRound()
	running.VerifyLeader() // Called only to trigger heartbeats. See peer.Acks for why the result is not usable.
	timeout := time.NewTimer(transportTimeout)
	defer timeout.Stop()
	for {
		changed := s.changed.wait()
		count, acked := s.acks.Count(others, term, round)
		if !leads() {
			return ErrNotLeader
		}
		if count >= needed {
			return nil
		}
		select {
		case <-acked:
		case <-changed:
		case <-timeout.C:
			return fmt.Errorf("%w: no majority of the voters has responded", ErrNotLeader)
		case <-s.stopping:
			return ErrNotLeader
		}
	}
}

// otherVoters returns the voters other than this node, and how many of them it needs for a majority.
func (s *Store) otherVoters(running *raft.Raft) (others []raft.ServerAddress, needed int) {
	voters, own := 0, serverID(s.options.NodeID)
	for _, server := range running.GetConfiguration().Configuration().Servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if server.ID != own {
			others = append(others, server.Address)
		}
	}
	return others, voters/2 + 1 - (voters - len(others))
}

// Reign is like ConfirmLeader, but first waits for the watchers to catch up, and returns the raft term. If two calls
// return the same term, no other node was the leader between them, and this node has applied every command acknowledged
// before the first call.
func (s *Store) Reign() (term uint64, err error) {
	term = s.reign.Load()
	ctx, cancel := context.WithTimeout(s.running, leaderTimeout)
	defer cancel()
	if err := s.AwaitWatchers(ctx); err != nil {
		return 0, fmt.Errorf("%w: its broker has not caught up with the metadata: %w", ErrNotLeader, err)
	}
	if err := s.ConfirmLeader(); err != nil {
		return 0, err
	}
	if present := s.raft.Load().CurrentTerm(); present != term {
		return 0, fmt.Errorf("it was the leader in term %d and has not taken over in term %d: %w",
			term, present, ErrNotLeader)
	}
	return term, nil
}

// Waits describes what the quorum, or this node's membership in it, is waiting for. It returns "" if nothing is pending
// or the reason is not known yet.
func (s *Store) Waits() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reason != "" && s.waitsAlso != "" {
		return s.reason + "; " + s.waitsAlso
	}
	return s.reason + s.waitsAlso
}

// SetWaits sets a further reason that Waits returns, or removes it if reason is "".
func (s *Store) SetWaits(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitsAlso = reason
}

// NotReady wraps the error that has ended a wait for the metadata, with the reason for the wait if there is one.
func (s *Store) NotReady(err error) error {
	if reason := s.Waits(); reason != "" {
		return fmt.Errorf("wait for the metadata: %s: %w", reason, err)
	}
	return fmt.Errorf("wait for the metadata: %w", err)
}

// catchUp requests the committed index from the leader, and waits until this node has reached it.
func (s *Store) catchUp(ctx context.Context) error {
	index, err := s.newest.index(ctx, s.askNewest)
	if err != nil {
		return err
	}
	return s.reach(ctx, index)
}

// reach waits until the command at index has been delivered to the watchers.
func (s *Store) reach(ctx context.Context, index uint64) error {
	return s.watchers.await(ctx, s.stopping, func() bool { return s.Told() >= index })
}
