package metastore

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// newestPatience bounds CatchUp. It is longer than an election takes, and shorter than any client waits.
	newestPatience = 2 * time.Second
	// questionInterval and questionBurst bound how often a node asks how far the metadata is, whatever its clients do: so
	// often in the long run, and so many times at once.
	questionInterval = 20 * time.Millisecond
	questionBurst    = 50
)

// CatchUp returns once this node has applied, and delivered to its watchers, every command that any node had exposed or
// acknowledged before the call. It has a short timeout, and fails immediately without recent contact with a leader.
func (s *Store) CatchUp(ctx context.Context) error {
	if s.options.Cluster == nil {
		return nil // nobody else has applied anything
	}
	ctx, cancel := context.WithTimeout(ctx, newestPatience)
	defer cancel()
	for {
		if !s.leads.Load() && time.Since(s.LeaderHeard()) > newestPatience {
			return ErrNotLeader
		}
		err := s.catchUp(ctx)
		if !errors.Is(err, ErrNotLeader) {
			return err
		}
		select { // an election
		case <-time.After(leaderRetry):
		case <-s.stopping:
			return ErrStopped
		case <-ctx.Done():
			return err
		}
	}
}

// askNewest asks the leader how far the metadata is. The answer is for many, so it does not depend on one of them.
func (s *Store) askNewest() (uint64, error) {
	if s.leads.Load() {
		return s.committedIndex()
	}
	ctx, cancel := context.WithTimeout(s.running, newestPatience)
	defer cancel()
	index, outcome := s.callLeader(ctx, callIndex, nil)
	return index, outcome.err
}

// newestCommand is the index of the last command that is committed. Other nodes may have applied it before this one.
func (s *Store) newestCommand() uint64 {
	applied := s.Latest().Index
	for index := s.raft.Load().CommitIndex(); index > applied; index-- {
		var entry raft.Log // of raft's own, most of the time: those are not applied
		if s.log.GetLog(index, &entry) == nil && entry.Type == raft.LogCommand {
			return index
		}
	}
	return applied
}

// newest shares the question how far the metadata is among all who want to know. An answer is good for those who came
// before the question was asked; who comes later waits for the next one.
type newest struct {
	asking chan struct{} // has room for one: who fills it asks for all

	mu   sync.Mutex // guards the fields below
	next *answer    // to the question that is asked next, nil if nobody waits for it
	paid time.Time  // up to when questions have been asked, at questionInterval each
}

type answer struct {
	done  chan struct{} // closed when the fields below are set
	index uint64
	err   error
}

func (n *newest) index(ctx context.Context, ask func() (uint64, error)) (uint64, error) {
	n.mu.Lock()
	if n.next == nil {
		n.next = &answer{done: make(chan struct{})}
	}
	own := n.next
	n.mu.Unlock()
	select {
	case <-own.done:
		return own.index, own.err
	case <-ctx.Done():
		return 0, ctx.Err()
	case n.asking <- struct{}{}:
	}
	defer func() { <-n.asking }()
	select {
	case <-own.done: // somebody else has asked
		return own.index, own.err
	default:
	}
	if retry.Sleep(ctx, n.pause()) != nil {
		return 0, ctx.Err() // another one who waits asks
	}
	n.mu.Lock()
	n.next = nil
	n.paid = later(n.paid, time.Now().Add(-questionBurst*questionInterval)).Add(questionInterval)
	n.mu.Unlock()
	own.index, own.err = ask()
	close(own.done)
	return own.index, own.err
}

// pause is how long the next question has to wait.
func (n *newest) pause() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Until(n.paid)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
