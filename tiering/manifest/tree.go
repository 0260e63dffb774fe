package manifest

import (
	"context"
	"fmt"
	"iter"
	"sort"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Tree is the manifest of a partition as of one version of its tier state. It may be used by several goroutines. Sealed
// objects are loaded when a look-up needs them.
type Tree struct {
	Start, End   int64 // the remote offset range, from the tier state
	VisibleStart int64 // the log start offset that clients see; it may be above End
	Version      int64
	Bytes        int64 // total object size of the live segments
	Count        int64 // number of live segments
	// LeaderEpoch is the leader epoch recorded in the tier state.
	LeaderEpoch kafka.LeaderEpoch

	manifests *Manifests
	tp        kafka.TopicIDPartition
	topic     image.TopicInfo
	items     []command.Item
}

// Items returns the top level of the manifest. The caller must not modify it.
func (t *Tree) Items() []command.Item { return t.items }

// Key returns the bucket key of the segment or manifest object that item refers to.
func (t *Tree) Key(item command.Item) segment.Key { return t.manifests.keyOf(t.topic, t.tp, item) }

// Open returns the items of a sealed object.
func (t *Tree) Open(ctx context.Context, reference command.Reference) ([]command.Item, error) {
	return t.manifests.load(ctx, t.Key(reference), reference)
}

// endingAfter returns the index of the first item whose end offset is greater than offset, or len(items) if there is
// none.
func endingAfter(items []command.Item, offset int64) int {
	return sort.Search(len(items), func(i int) bool { return items[i].Summary().EndOffset > offset })
}

// overlapping returns the items that end after from and begin before to.
func overlapping(items []command.Item, from, to int64) []command.Item {
	items = items[endingAfter(items, from):]
	return items[:sort.Search(len(items), func(i int) bool { return items[i].Summary().BaseOffset >= to })]
}

// Find returns the segment that covers offset. found is false if offset lies before the first segment or at or beyond
// the end of the last.
func (t *Tree) Find(ctx context.Context, offset int64) (entry command.SegmentEntry, found bool, err error) {
	items := t.items
	for {
		index := endingAfter(items, offset)
		if index == len(items) || items[index].Summary().BaseOffset > offset {
			return command.SegmentEntry{}, false, nil
		}
		reference, sealed := items[index].(command.Reference)
		if !sealed {
			return items[index].(command.SegmentEntry), true, nil
		}
		if items, err = t.Open(ctx, reference); err != nil {
			return command.SegmentEntry{}, false, fmt.Errorf("look up offset %d: %w", offset, err)
		}
	}
}

// Lookup returns the manifest item for an object key, or nil if the object is not part of the log. It does not read the
// object.
func (t *Tree) Lookup(ctx context.Context, key segment.Key) (command.Item, error) {
	offset := max(key.BaseOffset, t.Start)
	if offset >= key.EndOffset {
		return nil, nil
	}
	for item, err := range t.Walk(ctx, offset, offset+1) {
		if err != nil {
			return nil, err
		}
		if listed := t.Key(item); listed == key {
			return item, nil
		} else if listed.Kind <= key.Kind {
			break
		}
	}
	return nil, nil
}

// Check downloads and verifies a manifest object, bypassing the cache.
func (t *Tree) Check(ctx context.Context, reference command.Reference) error {
	_, err := t.manifests.read(ctx, t.Key(reference), reference)
	return err
}

// ReadTail reads the tail of a segment, and reports a failure to Options.ReadFailed.
func (t *Tree) ReadTail(ctx context.Context, bucket segment.Getter, entry command.SegmentEntry) (*segment.Tail, error) {
	tail, err := segment.ReadTail(ctx, bucket, t.Key(entry).String(), entry.ObjectBytes, entry.TailBytes)
	if failed := t.manifests.options.ReadFailed; err != nil && failed != nil {
		failed(t.Key(entry), err)
	}
	return tail, err
}

// Segments yields the segments that overlap [from, to), in order. It stops after the first error.
func (t *Tree) Segments(ctx context.Context, from, to int64) iter.Seq2[command.SegmentEntry, error] {
	return func(yield func(command.SegmentEntry, error) bool) {
		t.walk(ctx, t.items, from, to, func(item command.Item, err error) bool {
			if err != nil {
				yield(command.SegmentEntry{}, err)
				return false
			}
			entry, isSegment := item.(command.SegmentEntry)
			return !isSegment || yield(entry, nil)
		})
	}
}

// Walk yields all items that overlap [from, to), in order, each reference before its children. An error means that
// the preceding reference could not be loaded. The walk then continues after that reference.
func (t *Tree) Walk(ctx context.Context, from, to int64) iter.Seq2[command.Item, error] {
	return func(yield func(command.Item, error) bool) { t.walk(ctx, t.items, from, to, yield) }
}

func (t *Tree) walk(ctx context.Context, items []command.Item, from, to int64,
	yield func(command.Item, error) bool,
) (goesOn bool) {
	items = overlapping(items, from, to)
	next := 0
	yieldThroughReference := func() bool {
		for sealed := false; !sealed && next < len(items); next++ {
			_, sealed = items[next].(command.Reference)
			if !yield(items[next], nil) {
				return false
			}
		}
		return true
	}
	if !yieldThroughReference() {
		return false
	}
	for inner, err := range t.openAll(ctx, items) {
		if err != nil {
			goesOn = yield(items[next-1], err)
		} else {
			goesOn = t.walk(ctx, inner, from, to, yield)
		}
		if !goesOn || !yieldThroughReference() {
			return false
		}
	}
	return true
}

// openAll yields the child items of each reference in items, in order. It loads 1, 4, 16 and then MaxRequests
// references at a time, so that a walk that ends early wastes few requests.
func (t *Tree) openAll(ctx context.Context, items []command.Item) iter.Seq2[[]command.Item, error] {
	return func(yield func([]command.Item, error) bool) {
		var references []command.Reference
		for _, item := range items {
			if reference, sealed := item.(command.Reference); sealed {
				references = append(references, reference)
			}
		}
		window := limit.Window[command.Reference]{Items: objectstore.MaxRequests}
		for count := 1; len(references) > 0; count *= 4 {
			if count >= window.Items || count > len(references) {
				count = len(references)
			}
			for inner, err := range limit.Ordered(ctx, window, limit.Each(references[:count]), t.Open) {
				if !yield(inner, err) {
					return
				}
			}
			references = references[count:]
		}
	}
}

// FindTimestamp returns the first segment that ends after offset from and whose maximum timestamp is at least
// timestamp. If from lies inside that segment, all its matching records may precede from; the caller must then search
// again from the segment's end. If no segment matches, no manifest object is loaded, unless from lies inside one.
func (t *Tree) FindTimestamp(ctx context.Context, timestamp, from int64) (command.SegmentEntry, bool, error) {
	return t.findTimestamp(ctx, t.items, timestamp, from)
}

func (t *Tree) findTimestamp(ctx context.Context, items []command.Item, timestamp, from int64) (
	command.SegmentEntry, bool, error,
) {
	for _, item := range items[endingAfter(items, from):] {
		if item.Summary().MaxTimestamp < timestamp {
			continue
		}
		reference, sealed := item.(command.Reference)
		if !sealed {
			return item.(command.SegmentEntry), true, nil
		}
		inner, err := t.Open(ctx, reference)
		if err != nil {
			return command.SegmentEntry{}, false, fmt.Errorf("look up timestamp %d: %w", timestamp, err)
		}
		if entry, found, err := t.findTimestamp(ctx, inner, timestamp, from); found || err != nil {
			return entry, found, err
		}
	}
	return command.SegmentEntry{}, false, nil
}

// From returns the items that cover the log from offset start on. These are the top-level items, except that a
// reference that straddles start is expanded into its children from start on. It loads at most one manifest node and
// one leaf.
func (t *Tree) From(ctx context.Context, start int64) ([]command.Item, error) {
	return t.live(ctx, t.items, start)
}

func (t *Tree) live(ctx context.Context, items []command.Item, start int64) ([]command.Item, error) {
	items = items[endingAfter(items, start):]
	if len(items) == 0 {
		return nil, nil
	}
	reference, sealed := items[0].(command.Reference)
	if !sealed || reference.BaseOffset >= start {
		return items, nil
	}
	inner, err := t.Open(ctx, reference)
	if err != nil {
		return nil, fmt.Errorf("list the remote segments: %w", err)
	}
	if inner, err = t.live(ctx, inner, start); err != nil {
		return nil, err
	}
	return append(inner[:len(inner):len(inner)], items[1:]...), nil
}

// Between returns items that together cover exactly the segments overlapping [from, to). It expands only references
// that extend outside the range.
func (t *Tree) Between(ctx context.Context, from, to int64) ([]command.Item, error) {
	if from >= to {
		return nil, nil
	}
	return t.between(ctx, t.items, from, to)
}

func (t *Tree) between(ctx context.Context, items []command.Item, from, to int64) (found []command.Item, err error) {
	for _, item := range overlapping(items, from, to) {
		inner := []command.Item{item}
		reference, sealed := item.(command.Reference)
		if sealed && (reference.BaseOffset < from || reference.EndOffset > to) {
			if inner, err = t.Open(ctx, reference); err != nil {
				return nil, fmt.Errorf("list the remote segments: %w", err)
			}
			if inner, err = t.between(ctx, inner, from, to); err != nil {
				return nil, err
			}
		}
		found = append(found, inner...)
	}
	return found, nil
}

// Below counts the segments, and their bytes, that end at or below start within the top-level manifest object that
// contains start. command.AdvanceStart needs these numbers. They are zero if start is not inside a manifest object.
func (t *Tree) Below(ctx context.Context, start int64) (command.Below, error) {
	index := endingAfter(t.items, start)
	if index == len(t.items) {
		return command.Below{}, nil
	}
	reference, sealed := t.items[index].(command.Reference)
	if !sealed || reference.BaseOffset >= start {
		return command.Below{}, nil
	}
	below := command.Below{Reference: reference.UploadID, Segments: reference.Segments, Bytes: reference.ObjectBytes}
	rest, err := t.live(ctx, t.items[index:index+1], start)
	if err != nil {
		return command.Below{}, err
	}
	for _, item := range rest {
		s := item.Summary()
		below.Segments -= s.Segments
		below.Bytes -= s.ObjectBytes
	}
	return below, nil
}
