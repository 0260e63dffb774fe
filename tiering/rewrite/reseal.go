package rewrite

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// ErrNotRebuilt indicates that the objects found in the bucket cannot be shown to be exactly those that a lost manifest
// object listed.
var ErrNotRebuilt = errors.New("the manifest object cannot be rebuilt from the objects in its range")

// Reseal replaces a damaged manifest object with a new one that lists the same items. It takes the items from the
// manifest cache, or else reconstructs them from the objects in the same offset range.
func (l *Log) Reseal(ctx context.Context, old command.Reference) error {
	items, err := l.recoverItems(ctx, old)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, l.options.Deadline)
	defer cancel()
	p := l.planFor(old)
	reference, err := p.seal(ctx, items)
	if err != nil {
		return err
	}
	p.added = []command.Item{reference}
	return l.swap(ctx, p)
}

func (l *Log) recoverItems(ctx context.Context, old command.Reference) ([]command.Item, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	items, err := l.options.Manifests.Open(ctx, l.tp, old)
	if !isDamage(err) {
		return items, err
	}
	objects, err := l.listWithin(ctx, old.Summary(), old.Level-1)
	if err != nil {
		return nil, err
	}
	end := old.BaseOffset
	if old.Level == command.LevelLeaf { // garbage collection deletes a leaf's segments below the log start offset
		objects = slices.DeleteFunc(objects, func(object listedObject) bool { return object.key.EndOffset <= l.start })
		if len(objects) > 0 && objects[0].key.BaseOffset <= l.start {
			end = objects[0].key.BaseOffset
		}
	}
	for _, object := range objects {
		if object.key.BaseOffset != end { // an object is missing, or garbage is not collected yet
			return nil, ErrNotRebuilt
		}
		end = object.key.EndOffset
	}
	if end != old.EndOffset {
		return nil, ErrNotRebuilt
	}
	for item, err := range limit.Ordered(ctx, limit.Window[listedObject]{Items: itemsAtOnce}, limit.Each(objects),
		l.readItem) {
		if isDamage(err) {
			return nil, ErrNotRebuilt
		} else if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if len(items) != len(objects) {
		return nil, ctx.Err()
	}
	if objects[0].key.BaseOffset > old.BaseOffset {
		return l.completeFirstLeaf(ctx, old, items)
	}
	// A matching checksum proves that none of the listed objects is a replaced object or an abandoned upload.
	if _, rebuilt := manifest.Seal(l.keyOf(old), l.topic.Name, old.Origin(), items); rebuilt != old {
		return nil, ErrNotRebuilt
	}
	return items, nil
}

// completeFirstLeaf rebuilds the items of a partly expired leaf, by prepending one placeholder entry for its expired
// segments. The leaf's checksum cannot be compared without them, so it checks the remaining segments against the log's
// totals instead.
func (l *Log) completeFirstLeaf(ctx context.Context, old command.Reference, items []command.Item) (
	[]command.Item, error,
) {
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return nil, err
	}
	later, err := tree.From(ctx, old.EndOffset)
	if err != nil {
		return nil, err
	}
	first, sum := items[0].Summary(), command.Summarize(slices.Concat(items, later))
	// Matching totals prove nothing after an erasure: an outdated copy of the bucket may hold a pre-erasure object with
	// the same packed size.
	erased := slices.ContainsFunc(l.options.Metadata.Image().Erasures, func(e *image.Erasure) bool {
		return e.TopicID == l.tp.ID && int(l.tp.Partition) < len(e.Partitions) &&
			e.Partitions[l.tp.Partition].End > first.BaseOffset
	})
	if erased || sum.Segments != tree.Count || sum.ObjectBytes != tree.Bytes {
		return nil, ErrNotRebuilt
	}
	expired := command.SegmentEntry{
		BaseOffset: old.BaseOffset, EndOffset: first.BaseOffset, LeaderEpoch: first.LeaderEpoch, UploadID: kafka.NewUUID(),
		ObjectBytes: command.PlaceholderBytes, TailBytes: command.PlaceholderBytes,
		MinTimestamp: old.MinTimestamp, MaxTimestamp: -1, MaxTimestampOffset: -1,
		FirstAppendedAt: old.FirstAppendedAt, LastAppendedAt: first.LastAppendedAt,
	}
	return slices.Insert(items, 0, command.Item(expired.WithOrigin(first.Origin()))), nil
}

// itemsAtOnce limits how many segment tails are read concurrently. The tail of a 1 GiB segment has about 5 MiB.
const itemsAtOnce = 8

// listedObject is an object found by listing the bucket, whose manifest item is unknown.
type listedObject struct {
	key    segment.Key
	origin int
	size   int64
}

// item returns a manifest item for the object, with only the fields that garbage collection needs.
func (o listedObject) item() command.Item {
	k := o.key
	if k.Kind == segment.KindSegment {
		return command.SegmentEntry{
			BaseOffset: k.BaseOffset, EndOffset: k.EndOffset, LeaderEpoch: k.LeaderEpoch, UploadID: k.UploadID,
			ObjectBytes: o.size,
		}.WithOrigin(o.origin)
	}
	return command.Reference{
		Level: command.LevelLeaf, BaseOffset: k.BaseOffset, EndOffset: k.EndOffset, LeaderEpoch: k.LeaderEpoch,
		UploadID: k.UploadID, Segments: 1, SealedBytes: int32(min(max(o.size, 1), maxLeafBytes)),
	}.WithOrigin(o.origin)
}

// maxLeafBytes caps the size assumed for a manifest leaf found in a listing. Valid leaves are far smaller.
const maxLeafBytes = 1 << 20

// listWithin lists the objects of one manifest level (0 for segments) that lie inside the offset range of within,
// sorted by base offset.
func (l *Log) listWithin(ctx context.Context, within command.Summary, level int) (objects []listedObject, err error) {
	for origin := 0; origin <= l.topic.Origin() && err == nil; origin++ {
		prefix := segment.KindPrefix(l.topic.OriginID(l.options.ClusterID, origin), l.tp,
			segment.KindSegment+segment.Kind(level))
		err = l.options.Bucket.List(ctx, prefix, segment.StartAfterIn(prefix, within.BaseOffset),
			func(object objectstore.ObjectInfo) error {
				if key, err := segment.ParseKey(object.Key); err == nil && key.BaseOffset >= within.EndOffset {
					return fs.SkipAll
				} else if err == nil && key.BaseOffset >= within.BaseOffset && key.EndOffset <= within.EndOffset {
					objects = append(objects, listedObject{key, origin, object.Size})
				}
				return nil
			})
	}
	slices.SortFunc(objects, func(a, b listedObject) int { return cmp.Compare(a.key.BaseOffset, b.key.BaseOffset) })
	return objects, err
}

// readItem reconstructs the manifest item of a segment or a leaf by reading the object.
func (l *Log) readItem(ctx context.Context, object listedObject) (command.Item, error) {
	defer watchdog.Progress(ctx)
	if object.key.Kind == segment.KindSegment {
		tail, err := segment.ReadTail(ctx, l.options.Bucket, object.key.String(), object.size, 0)
		if err != nil {
			return nil, err
		}
		return tail.Entry().WithOrigin(object.origin), nil
	}
	data := make([]byte, min(object.size, maxLeafBytes))
	if _, err := l.options.Bucket.Get(ctx, object.key.String(), 0, data); err != nil {
		return nil, err
	}
	leaf, err := manifest.Parse(data)
	if err != nil {
		return nil, &manifest.CorruptError{Key: object.key.String(), Err: err}
	}
	_, reference := manifest.Seal(leaf.Key, leaf.Topic, object.origin, leaf.Items)
	return reference, nil
}
