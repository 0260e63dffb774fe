package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

const (
	// requestTimeout is the time without progress after which a check of objects is canceled.
	requestTimeout = 30 * time.Second
	// retryInterval is the wait after a failed check.
	retryInterval = 5 * time.Second
	// Every recheckInterval, up to recheckObjects damaged objects per partition are checked again. Checking a corrupt
	// object means downloading it, so it waits one extra interval per recheckBytes of its size.
	recheckInterval, recheckObjects, recheckBytes = time.Minute, 8, 1 << 20
)

// rereadWait returns the time between two downloads of a corrupt object.
func rereadWait(bytes int64) time.Duration {
	return recheckInterval * time.Duration(1+bytes/recheckBytes)
}

var errSize = errors.New("the object has the wrong size")

func isCorrupt(err error) bool {
	cutShort := errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, objectstore.ErrUnavailable)
	return cutShort || segment.IsCorrupt(err) || errors.As(err, new(*manifest.CorruptError)) ||
		errors.Is(err, objectstore.ErrArchived)
}

func isDamage(err error) bool {
	return isCorrupt(err) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, errSize)
}

func sizeOf(item command.Item) int64 {
	if reference, sealed := item.(command.Reference); sealed {
		return int64(reference.SealedBytes)
	}
	return item.Summary().ObjectBytes
}

// examine checks that an object exists and has the expected size. If content is true, it also verifies the content. It
// bypasses all caches.
func (t *Tracker) examine(ctx context.Context, tree *manifest.Tree, item command.Item, content bool) error {
	defer watchdog.Progress(ctx)
	key := tree.Key(item)
	if item.Summary().IsPlaceholder() { // a request could only fail, and hide the damage during an outage
		return fmt.Errorf("check %s: %w", key, objectstore.ErrNotFound)
	}
	info, err := t.options.Bucket.Stat(ctx, key.String())
	switch entry, isSegment := item.(command.SegmentEntry); {
	case err != nil:
	case info.Size != sizeOf(item):
		err = fmt.Errorf("%w: %d bytes instead of %d", errSize, info.Size, sizeOf(item))
	case content && isSegment:
		err = t.examiner.Examine(ctx, key, entry, verify.Data)
	case content:
		err = tree.Check(ctx, item.(command.Reference))
	}
	if err != nil {
		return fmt.Errorf("check %s: %w", key, err)
	}
	return nil
}

// Confirm checks the sizes of the objects that hold the offsets [from, to), and also their data if content is true. It
// returns the offset up to which they are intact. If that is below to, the error explains why.
func (t *Tracker) Confirm(ctx context.Context, id kafka.TopicIDPartition, from, to int64, content bool) (int64, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	tree, err := t.options.Manifests.Get(ctx, id)
	if err != nil {
		return from, err
	}
	from = min(max(from, tree.Start), to)
	bound := t.UnsuspectedEnd(id, from, min(to, tree.End))
	end, err := t.examineRange(ctx, tree, from, bound, content)
	switch {
	case err != nil || end >= to:
		return end, err
	case end >= tree.End:
		return end, fmt.Errorf("the remote segments end at offset %d, below %d: %w", tree.End, to, objectstore.ErrNotFound)
	}
	return end, fmt.Errorf("the object at offset %d is missing or corrupt: %w", end, objectstore.ErrNotFound)
}

// examineRange is like Confirm, but ignores previously recorded damage. It continues past a damaged object, so that all
// damage in the range is reported to the tracker.
func (t *Tracker) examineRange(ctx context.Context, tree *manifest.Tree, from, to int64, content bool) (
	end int64, first error,
) {
	end = from
	if from >= to {
		return end, nil
	}
	examine := func(ctx context.Context, item command.Item) (command.Item, error) {
		err := t.examine(ctx, tree, item, content)
		t.ReadFailed(tree.Key(item), err)
		return item, err
	}
	window := limit.Window[command.Item]{Items: objectstore.MaxRequests}
	for item, err := range limit.Ordered(ctx, window, tree.Walk(ctx, from, to), examine) {
		first = cmp.Or(first, err)
		if err != nil && !isDamage(err) {
			break
		}
		if entry, isSegment := item.(command.SegmentEntry); isSegment && first == nil {
			end = min(entry.EndOffset, to)
		}
	}
	if first == nil {
		if first = ctx.Err(); first == nil {
			end = to
		}
	}
	return end, first
}

// UnsuspectedEnd returns the first offset in [from, to) whose object is suspected of damage. If there is none, it
// returns to.
func (t *Tracker) UnsuspectedEnd(id kafka.TopicIDPartition, from, to int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range t.objects[id] {
		if key.EndOffset > from {
			to = min(to, max(key.BaseOffset, from))
		}
	}
	return to
}

// check re-examines a partition's suspected and damaged objects, and schedules the next check.
func (t *Tracker) check(ctx context.Context, id kafka.TopicIDPartition) {
	objects := t.list(id)
	if len(objects) == 0 {
		return
	}
	next := recheckInterval
	// Skip the check: the objects may be intact in the right store, and cluster health already reports the wrong one.
	if t.options.WrongStore() {
		next = retryInterval
	} else if err := t.checkObjects(ctx, id, objects); err != nil {
		t.options.Logger.Debug("failed to check suspected objects, retrying", "partition", id.String(), "err", err)
		next = retryInterval
	}
	t.checks.add(id, next)
}

// listed is a tracked object that the manifest still lists, with its manifest item and the result of its check.
type listed struct {
	Object
	item   command.Item
	damage error
}

func (t *Tracker) checkObjects(ctx context.Context, id kafka.TopicIDPartition, objects []Object) error {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// Catch up first: the node that reported an object may have newer metadata than this one.
	if slices.ContainsFunc(objects, func(object Object) bool { return !object.confirmed }) {
		if err := t.options.Metadata.WaitReady(ctx); err != nil {
			return err
		}
	}
	tree, all, err := t.prune(ctx, id, objects)
	if err != nil {
		return err
	}
	examine := func(ctx context.Context, object listed) (listed, error) {
		object.damage = t.examine(ctx, tree, object.item, object.Corrupt)
		return object, nil
	}
	var damaged []listed
	var failure error
	window := limit.Window[listed]{Items: objectstore.MaxRequests}
	for object, err := range limit.Ordered(ctx, window, limit.Each(dueAt(all, time.Now())), examine) {
		switch {
		case err != nil:
			return err
		case object.damage == nil:
			t.forget(object.Object)
		case isDamage(object.damage):
			damaged = append(damaged, object)
		default:
			failure = object.damage
		}
	}
	return cmp.Or(t.record(ctx, id, damaged), failure)
}

// dueAt returns the objects to check at time now: all urgent ones, and up to recheckObjects of the most overdue.
func dueAt(objects []listed, now time.Time) (due []listed) {
	slices.SortStableFunc(objects, func(a, b listed) int { return a.checkAt.Compare(b.checkAt) })
	for _, object := range objects {
		if object.urgent || len(due) < recheckObjects && !object.checkAt.After(now) {
			due = append(due, object)
		}
	}
	return due
}

// record marks objects as confirmed damaged and schedules their next check. It first drops newly found ones that the
// manifest no longer lists, because garbage collection may have deleted them.
func (t *Tracker) record(ctx context.Context, id kafka.TopicIDPartition, damaged []listed) error {
	var fresh []Object
	for _, object := range damaged {
		if !object.confirmed {
			fresh = append(fresh, object.Object)
		}
	}
	if len(fresh) > 0 {
		if err := t.options.Metadata.WaitReady(ctx); err != nil {
			return err
		}
		if _, _, err := t.prune(ctx, id, fresh); err != nil {
			return err
		}
		defer t.schedule(id)
	}
	for _, object := range damaged {
		wait, isNew := recheckInterval, false
		if isCorrupt(object.damage) {
			wait = rereadWait(sizeOf(object.item))
		}
		t.update(object.Key, func(known *Object) {
			isNew, known.confirmed, known.urgent, known.checkAt = !known.confirmed, true, false, time.Now().Add(wait)
		})
		if isNew {
			t.options.Logger.Warn("found a missing or corrupt object; keeping its local segments until it is repaired",
				"partition", id.String(), "base", object.Key.BaseOffset, "end", object.Key.EndOffset, "err", object.damage)
		}
	}
	return nil
}

// prune stops tracking objects that the manifest no longer lists, and returns the listed ones. Objects that cannot be
// looked up stay tracked but are not returned: those under a damaged manifest object, or of a topic whose deletion can
// still be undone.
func (t *Tracker) prune(ctx context.Context, id kafka.TopicIDPartition, objects []Object) (
	tree *manifest.Tree, kept []listed, err error,
) {
	img := t.options.Metadata.Image()
	if _, deleted := img.Deleted(id.ID); deleted {
		return nil, nil, nil
	}
	if partition, found := img.PartitionByID(id); !found || partition.Tier == nil {
		for _, object := range objects {
			t.forget(object)
		}
		return nil, nil, nil
	}
	if tree, err = t.options.Manifests.Get(ctx, id); err != nil {
		return nil, nil, err
	}
	for _, object := range objects {
		switch item, err := tree.Lookup(ctx, object.Key); {
		case isDamage(err):
		case err != nil:
			return nil, nil, err
		case item == nil:
			t.forget(object)
		default:
			kept = append(kept, listed{Object: object, item: item})
		}
	}
	return tree, kept, nil
}
