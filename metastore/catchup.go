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
	// catchUpTimeout bounds CatchUp. It is meant to cover an election, but to expire before a typical client request does.
	catchUpTimeout = 2 * time.Second
	// indexRequestInterval and indexRequestBurst rate-limit a node's requests for the committed index, whatever the client
	// load.
	indexRequestInterval = 20 * time.Millisecond
	indexRequestBurst    = 50
)

// CatchUp waits until this node has applied, and delivered to its watchers, every command that any node had made
// visible or acknowledged before the call. It gives up after two seconds, and fails at once with ErrNotLeader if this
// node neither leads the quorum nor has recently heard from a leader. On a standalone node, it returns nil at once.
func (s *Store) CatchUp(ctx context.Context) error {
	if s.options.Cluster == nil {
		return nil // a standalone node is always current
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for {
		if !s.leads.Load() && time.Since(s.LeaderHeard()) > catchUpTimeout {
			return ErrNotLeader
		}
		err := s.catchUp(ctx)
		if !errors.Is(err, ErrNotLeader) {
			return err
		}
		select { // wait for the election
		case <-time.After(leaderRetry):
		case <-s.stopping:
			return ErrStopped
		case <-ctx.Done():
			return err
		}
	}
}

// askNewest requests the committed index from the leader. Several callers share the result, so it uses its own timeout
// instead of any one caller's context.
func (s *Store) askNewest() (uint64, error) {
	if s.leads.Load() {
		return s.committedIndex()
	}
	ctx, cancel := context.WithTimeout(s.running, catchUpTimeout)
	defer cancel()
	index, outcome := s.callLeader(ctx, callIndex, nil)
	return index, outcome.err
}

// newestCommand returns the log index of the last committed command, which this node may not have applied yet.
func (s *Store) newestCommand() uint64 {
	applied := s.Latest().Index
	for index := s.raft.Load().CommitIndex(); index > applied; index-- {
		var entry raft.Log // skip raft's own entries, such as no-ops, which do not advance the image's index
		if s.log.GetLog(index, &entry) == nil && entry.Type == raft.LogCommand {
			return index
		}
	}
	return applied
}

// newest coalesces concurrent requests for the committed index. A response is valid only for callers that arrived
// before the request was sent. Later callers wait for the next one.
type newest struct {
	asking chan struct{} // capacity 1; the caller that fills it sends the request

	mu   sync.Mutex   // guards the fields below
	next *indexResult // result of the next request; nil if no caller waits
	paid time.Time    // the earliest time for the next request; each request advances it by indexRequestInterval
}

type indexResult struct {
	done  chan struct{} // closed when the fields below are set
	index uint64
	err   error
}

func (n *newest) index(ctx context.Context, ask func() (uint64, error)) (uint64, error) {
	n.mu.Lock()
	if n.next == nil {
		n.next = &indexResult{done: make(chan struct{})}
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
	case <-own.done: // another caller sent the request
		return own.index, own.err
	default:
	}
	if retry.Sleep(ctx, n.pause()) != nil {
		return 0, ctx.Err() // another waiting caller will send the request
	}
	n.mu.Lock()
	n.next = nil
	n.paid = later(n.paid, time.Now().Add(-indexRequestBurst*indexRequestInterval)).Add(indexRequestInterval)
	n.mu.Unlock()
	own.index, own.err = ask()
	close(own.done)
	return own.index, own.err
}

// pause returns how long the rate limit delays the next request.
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
