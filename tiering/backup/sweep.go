package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// Bounds for the interval between sweeps, which is otherwise a third of Options.Grace.
	minSweepInterval = time.Second
	maxSweepInterval = 5 * time.Minute
	// firstSweepAfter is the delay before a cluster whose backup is off sweeps once for leftovers of an earlier backup.
	firstSweepAfter = time.Minute
	// idleSweepInterval is how often an idle controller looks for its restore point and snapshots. Like the check of the
	// newest checkpoint, it leaves time to replace them within an hour.
	idleSweepInterval = 50 * time.Minute
	// sweepTimeout ends a sweep that makes no progress.
	sweepTimeout = 5 * time.Minute
)

// sweeper runs on the controller and deletes obsolete objects: superseded restore points, backup objects that remote
// segments have replaced or failed rounds have left unused, and the backups of the clusters that this one was restored
// from. It is not safe for concurrent use.
type sweeper struct {
	*Service
	// unused holds, by key, when each unneeded object was first seen. The object is deleted a grace period later.
	unused map[string]time.Time
	// cleared holds the predecessor clusters whose backups have been fully deleted.
	cleared map[kafka.UUID]bool
	// unpurged holds the clusters whose deleted objects may still have old versions in a versioned bucket.
	unpurged map[kafka.UUID]bool
}

// sweeping is the objectstore.WithFlow key of the sweeper.
type sweeping struct{}

// run sweeps periodically while objects await deletion or backup objects are in use, and otherwise when woken or after
// idleSweepInterval. It returns when ctx ends.
func (s *sweeper) run(ctx context.Context) {
	interval := min(max(s.options.Grace/3, minSweepInterval), maxSweepInterval)
	for wait := firstSweepAfter; retry.SleepUntil(ctx, wait, s.sweepNow) == nil; {
		busy := false
		if s.options.Metadata.Image().Controller == s.options.NodeID {
			var err error
			if busy, err = s.sweep(ctx); err != nil && ctx.Err() == nil {
				busy = true
				s.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to delete old backup objects, retrying", "err", err)
			}
		}
		wait = interval
		if busy {
			continue
		}
		var recheck <-chan time.Time
		if s.controller.Load() != nil {
			recheck = time.After(idleSweepInterval)
		}
		select {
		case <-recheck:
			wait = 0
		case <-s.sweepWake:
			wait = min(interval, firstSweepAfter)
		case <-s.sweepNow:
			wait = 0
		case <-ctx.Done():
		}
	}
}

// sweep lists the backup, detects missing objects and deletes obsolete ones. It reports whether another sweep is needed
// even if nothing changes.
func (s *sweeper) sweep(ctx context.Context) (busy bool, err error) {
	ctx, cancel := watchdog.WithTimeout(objectstore.WithFlow(ctx, sweeping{}), sweepTimeout)
	defer cancel()
	select {
	case <-s.sweepWake: // this sweep satisfies a pending wake-up
	default:
	}
	c, on := s.controller.Load(), s.interval.Load() > 0
	var before []string
	var aside []Aside
	if on {
		aside = s.Status().SetAside
		if before = c.needed(); before == nil {
			return false, nil // controller.load wakes the sweeper once it has read the newest restore point
		}
	}
	objects, err := s.location.list(ctx, "")
	if err == nil && on {
		err = c.confirmTerm()
	}
	if err != nil {
		return false, err
	}
	if on && s.controller.Load() != c || on != (s.interval.Load() > 0) {
		return true, nil
	}
	unused := map[kafka.UUID][]listed{s.location.Cluster: objects}
	if on {
		objects, busy = c.compare(before, aside, objects)
		if unused[s.location.Cluster], err = c.withoutOutcomes(ctx, objects); err != nil {
			return false, err
		}
	}
	if err := s.addPredecessors(ctx, unused); err != nil {
		return false, err
	}
	if err := s.delete(ctx, unused, on); err != nil {
		return false, err
	}
	return busy || len(s.unused) > 0, nil
}

func (s *sweeper) addPredecessors(ctx context.Context, unused map[kafka.UUID][]listed) error {
	bucket, err := s.options.Metadata.BucketRecord()
	for i := 0; i < len(bucket.Predecessors) && err == nil; i++ {
		if cluster := bucket.Predecessors[i]; !s.cleared[cluster] && cluster != s.location.Cluster {
			unused[cluster], err = Location{s.options.Bucket, cluster}.list(ctx, "")
			s.cleared[cluster] = err == nil && len(unused[cluster]) == 0
		}
	}
	return err
}

// delete deletes the unused objects whose grace period is over. Restore points are deleted first, so that none outlasts
// its objects. If the backup is off, this cluster's restore points get no grace period, because a restore would read
// stale committed offsets from them.
func (s *sweeper) delete(ctx context.Context, unused map[kafka.UUID][]listed, on bool) error {
	var points, others []string
	seen, now := map[string]time.Time{}, time.Now()
	for cluster, objects := range unused {
		for _, l := range objects {
			seen[l.Key] = cmp.Or(s.unused[l.Key], now)
			isPoint := l.part == pointsPrefix
			if now.Sub(seen[l.Key]) < s.options.Grace && (on || !isPoint || cluster != s.location.Cluster) {
				continue
			}
			s.unpurged[cluster] = true
			if isPoint {
				points = append(points, l.Key)
			} else {
				others = append(others, l.Key)
			}
		}
	}
	s.unused = seen
	if len(points)+len(others) == 0 {
		return nil
	}
	if _, err := s.options.Controller.Reign(); err != nil {
		return err
	}
	if err := s.options.Owns(ctx); err != nil {
		return err
	}
	for _, keys := range [][]string{points, others} {
		if len(keys) == 0 {
			continue
		}
		slices.Sort(keys)
		if err := s.options.Bucket.Delete(ctx, keys...); err != nil {
			return err
		}
		for _, key := range keys {
			delete(s.unused, key)
		}
	}
	s.purge(ctx)
	return nil
}

// purge removes the old versions of deleted objects from a versioned bucket. A failure, such as a missing permission,
// is reported in Status.PurgeFailure.
func (s *sweeper) purge(ctx context.Context) {
	var failure error
	for cluster := range s.unpurged {
		location := Location{s.options.Bucket, cluster}
		if err := location.purge(ctx, func(l *listed) bool { return s.isOver(cluster, l) }); err != nil {
			failure = err
		} else {
			delete(s.unpurged, cluster)
		}
	}
	s.purgeFailure.Store(&failure)
}

// isOver reports whether the round that wrote an object has ended. Until then, its multipart upload must not be
// aborted.
func (s *Service) isOver(cluster kafka.UUID, l *listed) bool {
	c := s.controller.Load()
	if c == nil || cluster != s.location.Cluster {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.running || l.round() != c.round
}

// PurgeIfEmpty deletes the old versions of a backup that has no objects left. It reports whether nothing remains.
func (f Location) PurgeIfEmpty(ctx context.Context) (gone bool, err error) {
	if found, err := f.HasObjects(ctx); found || err != nil {
		return false, err
	}
	err = f.purge(ctx, func(*listed) bool { return true })
	return err == nil, err
}

func (f Location) purge(ctx context.Context, match func(*listed) bool) error {
	_, err := objectstore.Purge(ctx, f.Bucket, Prefix(f.Cluster), func(key string) bool {
		l, ours := f.parse(objectstore.ObjectInfo{Key: key})
		return ours && match(&l)
	})
	if err != nil {
		return fmt.Errorf("delete old versions of backup objects: %w", err)
	}
	return nil
}

// needed returns the sorted keys that must be kept: the newest restore point, its objects, and the objects uploaded for
// the next restore point. It returns nil if the newest restore point has not been read yet.
func (c *controller) needed() []string {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.neededLocked()
}

func (c *controller) neededLocked() []string {
	if c.ledger == nil {
		return nil
	}
	keys := slices.Concat([]string{}, c.location.Keys(c.newest), c.location.Keys(c.ledger.point()))
	if c.newest.ID != (PointID{}) {
		keys = append(keys, c.location.PointKey(c.newest.ID))
	}
	slices.Sort(keys)
	return append([]string{}, slices.Compact(keys)...)
}

// compare returns the listed objects that are no longer needed, and restarts the backup of partitions whose objects are
// missing. before and aside are what was needed before the listing began. watched is true if backup objects still
// hold records that are in no remote segment.
func (c *controller) compare(before []string, aside []Aside, objects []listed) (unused []listed, watched bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followAside(aside, objects)
	needed := c.neededLocked()
	isNeeded := func(key string) bool {
		_, found := slices.BinarySearch(needed, key)
		_, isAside := c.aside[key]
		return found || isAside
	}
	c.lose(slices.DeleteFunc(missingKeys(before, objects), func(key string) bool { return !isNeeded(key) }))
	for _, l := range objects {
		if !isNeeded(l.Key) && (!c.running || l.round() != c.round) {
			unused = append(unused, l)
		}
	}
	return unused, len(c.ledger.objects) > 0 || len(c.aside) > 0
}
