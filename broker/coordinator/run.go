package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// retryAfter is the backoff after a shard has failed to load or to read its journal.
	retryAfter = time.Second
	// readBytes is the size limit for one read from a journal.
	readBytes = 1 << 20
)

// run loads the shard, and then applies new journal records to its view until the shard's role or ctx ends. It retries
// after errors.
func (s *Shard) run(ctx context.Context) {
	defer close(s.ended)
	if s.previous != nil {
		<-s.previous.ended
		s.previous = nil
	}
	tried := sync.OnceFunc(func() { close(s.tried) })
	defer tried()
	for !s.over(ctx) {
		if err := s.serve(ctx, tried); err != nil {
			tried()
			s.lose(failed)
			s.fail(err)
			if !errors.Is(err, errReload) && !s.over(ctx) {
				s.logger.Error("failed to load coordinator partition, retrying", "err", err)
				_ = retry.SleepUntil(ctx, retryAfter, s.gone)
			}
		}
	}
	s.lose(resigned)
	s.fail(errStopped)
}

// over reports whether the shard's role or ctx has ended.
func (s *Shard) over(ctx context.Context) bool {
	select {
	case <-s.gone:
		return true
	case <-ctx.Done():
		return true
	default:
		return false
	}
}

// fail completes all waiters with NOT_COORDINATOR.
func (s *Shard) fail(cause error) {
	for _, w := range s.takeWaiters(maxOffset) {
		w.done(recoded{fmt.Errorf("%s-%d: %w", s.runtime.options.Topic, s.partition, cause), kafka.NotCoordinator})
	}
}

// serve opens the view and, on the leader, builds the coordinator's state. It then calls loaded, and keeps applying new
// journal records. It returns nil when the shard's role or ctx ends. Without a replica, it only deletes the view.
func (s *Shard) serve(ctx context.Context, loaded func()) error {
	if s.role == nonReplica {
		return s.forget()
	}
	// A stopping node still completes the first load, because its last restore point needs the view.
	if s.role == leader && !s.change(loading) && s.loaded.Load() {
		_ = retry.SleepUntil(ctx, retryAfter, s.gone)
		return nil
	}
	apply := &applier{view: s.view}
	if err := s.openView(); err != nil {
		return err
	}
	if s.role == leader {
		if err := s.load(ctx, apply); err != nil {
			return err
		}
	}
	loaded()
	for !s.over(ctx) {
		if err := s.catchUp(ctx, apply); err != nil {
			return err
		}
		s.completeWaiters()
		s.markIntact()
		s.await(ctx)
	}
	return nil
}

// completeWaiters completes the waiters whose offsets the view has reached. A new leader may have replaced the records
// at those offsets by now, so a waiter succeeds only if its offset still lies within the shard's leader epoch.
func (s *Shard) completeWaiters() {
	waiters := s.takeWaiters(s.view.applied)
	if len(waiters) == 0 {
		return
	}
	end := s.journal.EpochEnd(s.epoch) // queried after the read, so it reflects any earlier truncation
	for _, w := range waiters {
		if end.Covers(s.epoch, w.end) {
			w.done(nil)
		} else {
			w.done(s.notCoordinator())
		}
	}
}

// forget deletes the view and ends the shard. A broker without a replica cannot keep its view for later, because it
// would miss the journal's tombstones.
func (s *Shard) forget() error {
	if err := s.view.remove(); err != nil {
		return err
	}
	s.resign()
	return nil
}

// await blocks until wakeUp is called, or the shard's role or ctx ends.
func (s *Shard) await(ctx context.Context) {
	select {
	case <-s.wake:
	case <-s.gone:
	case <-ctx.Done():
	}
}

// catchUp applies the journal up to the high watermark.
func (s *Shard) catchUp(ctx context.Context, apply *applier) error {
	for s.view.applied < s.journal.Bounds().HighWatermark && !s.over(ctx) {
		data, err := s.journal.Read(ctx, s.view.applied, readBytes)
		if err != nil {
			return fmt.Errorf("read the coordinator's log from offset %d: %w", s.view.applied, err)
		}
		if len(data) == 0 {
			return nil
		}
		before := s.view.applied
		if !s.fits(s.journal.Bounds()) { // checked after the read, to detect a truncation before it
			return fmt.Errorf("%w: the coordinator's log has diverged at offset %d", errReload, before)
		}
		if err := apply.apply(data); err != nil {
			return err
		}
		s.applied.Store(s.view.applied)
		if s.view.applied == before {
			return fmt.Errorf("the coordinator's log has no records at offset %d, below its high watermark", before)
		}
	}
	return nil
}

// load applies the journal up to its end at the start of the leadership, lets the coordinator build its state, and
// starts serving.
func (s *Shard) load(ctx context.Context, apply *applier) error {
	begun := time.Now()
	if err := s.recall(ctx); err != nil {
		return err
	}
	from, target := s.view.applied, s.journal.Bounds().End
	for {
		if err := s.catchUp(ctx, apply); err != nil {
			return err
		}
		if s.over(ctx) {
			return nil
		}
		if s.view.applied >= min(target, s.journal.Bounds().End) {
			break
		}
		s.await(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.runtime.options.Loaded(s); err != nil {
		return fmt.Errorf("build the in-memory state: %w", err)
	}
	s.loaded.Store(true)
	if s.status.CompareAndSwap(loading, serving) {
		s.logger.Debug("loaded coordinator partition", "from", from, "applied", s.view.applied,
			"took", time.Since(begun))
	} else {
		s.runtime.options.Lost(s) // the shard was drained while it loaded
		s.State = nil
	}
	return nil
}

// change sets the shard's status and returns true, unless the shard is draining or has resigned.
func (s *Shard) change(status int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before := s.status.Load(); before == draining || before == resigned {
		return false
	}
	s.status.Store(status)
	return true
}

// openView reads the view's position, and resets the view if it no longer matches the journal.
func (s *Shard) openView() error {
	exists, err := s.view.open()
	if err != nil {
		return err
	}
	bounds := s.journal.Bounds()
	s.detectLoss(bounds, exists && s.unfit(bounds) == "")
	if !exists {
		s.view.applied = bounds.Start
	} else if reason := s.unfit(bounds); reason != "" {
		s.logger.Warn("rebuilding coordinator state from the log", "reason", reason, "applied", s.view.applied,
			"leader_epoch", s.view.epoch, "start", bounds.Start, "end", bounds.End)
		if err := s.view.drop(bounds.Start); err != nil {
			return err
		}
	}
	s.applied.Store(s.view.applied)
	return nil
}

// unfit returns why the view no longer matches the journal, or "". A power loss may have removed records that the view
// has applied, and their replacements have another leader epoch. Or compaction may have removed tombstones that the
// view has not seen.
func (s *Shard) unfit(bounds Bounds) string {
	switch applied := s.view.applied; {
	case applied < bounds.Start:
		return "the log starts after the applied offset"
	case applied > bounds.End:
		return "the log ends before the applied offset"
	case applied < bounds.Cleaned:
		return "compaction has passed the applied offset"
	case !s.fits(bounds):
		return "the log has diverged"
	}
	return ""
}

// fits reports whether the journal still has the records that the view has applied. A follower's journal may be
// truncated after the election of a leader with a shorter log.
func (s *Shard) fits(bounds Bounds) bool {
	if s.view.epoch == kafka.NoLeaderEpoch {
		return true
	}
	return s.journal.EpochEnd(s.view.epoch).Covers(s.view.epoch, s.view.applied) && s.view.applied <= bounds.End
}

const maxOffset = int64(1<<63 - 1)

// errReload makes a shard reload without a backoff.
var errReload = errors.New("the in-memory state is being reloaded")
