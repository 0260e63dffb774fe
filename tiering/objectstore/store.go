package objectstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// askInterval is the time between requests to a store that has not responded yet. A store that starts together with
	// the node is ready within seconds.
	askInterval = time.Second
	// startTimeout is how long startup waits for a store before it continues without it.
	startTimeout = 6 * time.Second
	// probeInterval is how often an unreachable store is logged, and how often a failed probe is repeated.
	probeInterval = 30 * time.Second
	// staleInterval is the time between searches for stale uploads.
	staleInterval = time.Hour
	// staleAge is how old an upload must be before it is aborted, unless it is known to be in use. It is far above any
	// difference between clocks with which a store still accepts signatures (15 minutes).
	staleAge = 6 * time.Hour
)

// Store wraps a Backend for use by a node. It adds the key prefix from the store's URL, metrics, scheduling and
// retries.
type Store struct {
	Bucket
	backend Backend
	place   string
	prefix  string
	logger  *slog.Logger
	retrier *Retrier
	probed  atomic.Bool
}

// String returns the store's location, without secrets.
func (s *Store) String() string { return s.place }

// Unwrap returns the bucket, for VersionsOf.
func (s *Store) Unwrap() Bucket { return s.Bucket }

// Run repeats a failed probe until it passes. It then aborts stale uploads, at once and every hour, until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	// Reuse the same keys for all attempts, because a failed probe leaves its objects behind.
	p := s.newProbe(probeInterval)
	for wait := askInterval; !s.probed.Load(); {
		if retry.Sleep(ctx, wait) != nil {
			return nil
		}
		err := s.probe(ctx, p)
		if err == nil || ctx.Err() != nil {
			continue
		}
		s.logger.Error("object store is not usable", "err", err)
		wait = probeInterval
		if !s.backend.Traits().Local && errors.Is(err, ErrUnavailable) {
			wait = askInterval // the probe has already waited
		}
	}
	for {
		aborted, err := s.AbortStaleUploads(ctx, staleAge)
		if err != nil && ctx.Err() == nil {
			s.logger.Warn("failed to abort stale multipart uploads", "err", err)
		}
		if aborted > 0 {
			s.logger.Info("aborted stale multipart uploads", "bucket", s.place, "uploads", aborted)
		}
		if retry.Sleep(ctx, staleInterval) != nil {
			return nil
		}
	}
}

// AbortStaleUploads aborts the unused multipart uploads that are older than age, and counts them.
func (s *Store) AbortStaleUploads(ctx context.Context, age time.Duration) (int, error) {
	return s.backend.AbortUploads(ctx, time.Now().Add(-age))
}

// Close releases the store's connections and files. The store must not be used afterwards.
func (s *Store) Close() error { return s.backend.Close() }

// Backend returns the store without its prefix and wrappers.
func (s *Store) Backend() Backend { return s.backend }

// Probed reports whether the store has passed its probe, or needs none.
func (s *Store) Probed() bool { return s.probed.Load() }

// CreatesAtomically reports whether PutIfAbsent is safe against concurrent writers, as far as the probe has found.
func (s *Store) CreatesAtomically() bool { return s.backend.Traits().CreatesAtomically }

// KeptCopies describes where the store may keep data after Delete and Purge. The result is not cached, because the
// bucket's settings may have changed since the probe.
func (s *Store) KeptCopies(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, s.retrier.policy.AttemptTimeout)
	defer cancel()
	return s.backend.KeptCopies(ctx)
}

// Replaceable is a Backend whose objects an operator can declare lost.
type Replaceable interface {
	Replaced() bool
	ForgetReplaced() error
}

// Replaced reports whether an operator has declared the store's objects lost. The declaration is detected only if the
// store was opened with Dependencies.Reopen.
func (s *Store) Replaced() bool {
	backend, ok := s.backend.(Replaceable)
	return ok && backend.Replaced()
}

// ForgetReplaced clears the operator's declaration that the objects are lost (see Replaced), so that it does not also
// apply to a later loss.
func (s *Store) ForgetReplaced() error {
	if !s.Replaced() {
		return nil
	}
	return s.backend.(Replaceable).ForgetReplaced()
}

func (s *Store) newProbe(timeout time.Duration) Probe {
	return Probe{
		Bucket: s.Bucket, Prefix: s.prefix, Name: fmt.Sprintf("probe/%016x", s.retrier.Random()),
		timeout: timeout, retrier: s.retrier,
	}
}

func (s *Store) probe(ctx context.Context, p Probe) error {
	err := s.backend.Explain(s.backend.Probe(ctx, p), "list the bucket and read, write and delete its objects")
	if err != nil {
		return fmt.Errorf("probe the object store %s: %w", s.place, err)
	}
	s.probed.Store(true)
	return nil
}
