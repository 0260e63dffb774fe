package repair

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Eviction describes local segments that a replica wants to delete because their records have been uploaded.
type Eviction struct {
	Partition kafka.TopicIDPartition
	Range
	// DiskShort is true if disk space is low, so the segments may be deleted even if the store cannot confirm their
	// objects.
	DiskShort bool
	// Retry is called when Evictable may return a higher offset than before. It must not block.
	Retry func()
}

// confirmationLife is how long the result of checking an eviction's objects stays valid, whether the check succeeded or
// failed.
const confirmationLife = time.Minute

// confirmation is a pending or finished check that the bucket holds the records of the local segments to be evicted.
type confirmation struct {
	Eviction
	at  time.Time // when the check ended; zero while it is pending
	end int64     // the offset up to which the objects are intact
	err error
}

func (c *confirmation) storeFailed() bool { return c.err != nil && !isDamage(c.err) }

type evictions struct {
	queue *queue

	mu    sync.Mutex // guards the fields below
	known map[kafka.TopicIDPartition]*confirmation
	// outageAt is when the last confirmation ended, if it did not reach the store. Otherwise it is zero.
	outageAt time.Time
	// failed is the set of partitions whose last confirmation hit a store failure. failedAt is the time of the latest such
	// failure.
	failed   map[kafka.TopicIDPartition]bool
	failedAt time.Time
}

// failureLife is how long failed confirmations are remembered after the last of them.
const failureLife = time.Hour

// Unconfirmed reports whether a store failure prevented the last check of a partition's objects before local deletion.
// It returns false once no partition has had such a failure for failureLife.
func (t *Tracker) Unconfirmed(id kafka.TopicIDPartition) bool {
	e := &t.evictions
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failed[id] && time.Since(e.failedAt) < failureLife
}

// Evictable returns the offset below which the local segments in wanted may be deleted now. It never blocks: if their
// objects are not yet confirmed, it schedules a background check, which calls wanted.Retry when it is done. A segment
// whose object is suspected of damage is kept even when disk space is low.
func (t *Tracker) Evictable(wanted Eviction) (end int64) {
	id, e := wanted.Partition, &t.evictions
	wanted.EndOffset = t.UnsuspectedEnd(id, wanted.BaseOffset, wanted.EndOffset)
	if end = wanted.BaseOffset; end >= wanted.EndOffset {
		return wanted.EndOffset
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.known[id]
	if c != nil && time.Since(c.at) < confirmationLife && c.BaseOffset <= wanted.BaseOffset {
		delete(e.known, id)
		end = min(max(end, c.end), wanted.EndOffset)
		if wanted.DiskShort && c.storeFailed() {
			return wanted.EndOffset
		}
		if c.err != nil || end == wanted.EndOffset {
			return end
		}
	}
	if c == nil || !c.at.IsZero() {
		e.known[id] = &confirmation{Eviction: wanted}
		e.queue.add(id, 0)
	}
	// The store was recently unreachable, so do not make every partition wait for its own timeout.
	if wanted.DiskShort && time.Since(e.outageAt) < confirmationLife {
		return wanted.EndOffset
	}
	return end
}

// confirmEviction checks the objects of a partition's pending eviction. It runs again after confirmationLife, to
// discard the result if Evictable has not used it.
func (t *Tracker) confirmEviction(ctx context.Context, id kafka.TopicIDPartition) {
	e := &t.evictions
	c := e.pending(id)
	if c == nil {
		return
	}
	end, err := t.Confirm(ctx, id, c.BaseOffset, c.EndOffset, false)
	if ctx.Err() != nil {
		return
	}
	for _, wake := range e.finish(c, end, err) {
		wake()
	}
	e.queue.add(id, confirmationLife)
	if !c.storeFailed() {
		return
	}
	if allowed, _ := t.warnings.Allow(); allowed {
		t.options.Logger.Warn("failed to confirm remote segments; their local copies are deleted only if the disk is short",
			"partition", id.String(), "disk_short", c.DiskShort, "err", err)
	}
}

func (e *evictions) pending(id kafka.TopicIDPartition) *confirmation {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c := e.known[id]; c != nil && c.at.IsZero() {
		return c
	}
	delete(e.known, id)
	return nil
}

// finish records the result of a confirmation, and returns the Eviction.Retry functions to call: c's own and, at the
// start of a store outage, those of the pending evictions that are short of disk space.
func (e *evictions) finish(c *confirmation, end int64, err error) []func() {
	e.mu.Lock()
	defer e.mu.Unlock()
	c.at, c.end, c.err = time.Now(), end, err
	delete(e.failed, c.Partition)
	if c.storeFailed() {
		if time.Since(e.failedAt) >= failureLife {
			e.failed = map[kafka.TopicIDPartition]bool{}
		}
		e.failed[c.Partition], e.failedAt = true, c.at
	}
	wake := []func(){c.Retry}
	if !errors.Is(err, objectstore.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) {
		e.outageAt = time.Time{}
		return wake
	}
	if time.Since(e.outageAt) >= confirmationLife {
		for _, other := range e.known {
			if other.DiskShort && other.at.IsZero() {
				wake = append(wake, other.Retry)
			}
		}
	}
	e.outageAt = c.at
	return wake
}
