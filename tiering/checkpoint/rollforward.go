package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Edge marks the end of a partition's known remote segments.
type Edge struct {
	ClusterID kafka.UUID // the cluster whose prefix is searched for segments beyond End
	Partition kafka.TopicIDPartition
	End       int64 // the remote end
	// RollForward ignores segments with a lower leader epoch. It is usually that of the last known segment.
	LeaderEpoch kafka.LeaderEpoch
	Until       int64 // segments that end beyond this offset are ignored; 0 sets no limit
}

// Forward holds the segments found beyond an Edge.
type Forward struct {
	Entries []command.SegmentEntry // in order; the first begins at Edge.End or at a later log start offset
	// Start is the highest log start offset recorded in the segments, or −1 if there are none. If it is past the
	// edge, the earlier segments are no longer part of the log.
	Start int64
	Last  *segment.Tail // the tail of the last entry; nil if there are no entries
	// CompactedEnd is the highest segment.Tail.CompactedEnd of the entries.
	CompactedEnd int64
	// Damaged lists the objects whose tails are unreadable. Other objects may cover the same offsets.
	Damaged []Unreadable
	// Listed is the highest end offset of any segment beyond the edge, even after a gap, or 0.
	Listed int64
}

// Unreadable is a segment that is missing, corrupt or archived.
type Unreadable struct {
	Key segment.Key
	Err error
}

// RollForward finds the segments that were uploaded after a checkpoint: self-describing objects that continue from an
// edge without a gap, with non-decreasing leader epochs. Among objects with the same base offset, the highest leader
// epoch wins. Leaders upload only committed records, so objects of one epoch agree. A segment rewritten by compaction
// has the epoch of its last input. No data is read.
//
// After a gap, the log continues only with a segment that begins at the log start offset. That need not be the next
// object: parallel uploads are abandoned when the log start offset passes them, and some of them still arrive.
func RollForward(ctx context.Context, bucket objectstore.Bucket, edge Edge) (*Forward, error) {
	objects, err := listBeyond(ctx, bucket, edge)
	if err != nil {
		return nil, err
	}
	f := &Forward{Start: -1}
	for i := range objects {
		f.Listed = max(f.Listed, objects[i].key.EndOffset)
	}
	objects = slices.DeleteFunc(objects, func(o found) bool { return edge.Until > 0 && o.key.EndOffset > edge.Until })
	overlaps, err := f.follow(ctx, bucket, edge, objects)
	if err != nil {
		return nil, err
	}
	if len(overlaps) == 0 || !slices.ContainsFunc(objects, func(o found) bool { return o.key.EndOffset > f.end() }) {
		return f, nil
	}
	// Try to get further by starting from an overlapping segment. The log start offset may have moved into the range of an
	// abandoned upload, and the next leader may have different segment boundaries.
	for _, at := range slices.Backward(overlaps) {
		other := &Forward{Start: -1, Listed: f.Listed}
		edge.LeaderEpoch = at.epoch
		if err := other.accept(ctx, bucket, edge, sameBase(at.rest)); err != nil {
			return nil, err
		}
		if other.Last == nil {
			continue
		}
		if _, err := other.follow(ctx, bucket, edge, at.rest); err != nil {
			return nil, err
		}
		if other.end() > f.end() {
			return other, nil
		}
		break
	}
	return f, nil
}

func (f *Forward) end() int64 { return f.Last.EndOffset }

// overlap records listed segments whose base offset lies inside an already accepted segment. rest is the listing from
// the first such segment on.
type overlap struct {
	rest  []found
	epoch kafka.LeaderEpoch // the leader epoch of the accepted segment
}

// follow adds the objects that continue the log from an edge, and returns those that it skipped as overlapping.
func (f *Forward) follow(ctx context.Context, bucket objectstore.Bucket, edge Edge, objects []found,
) (overlaps []overlap, err error) {
	for len(objects) > 0 && err == nil {
		if f.Last != nil {
			edge.End, edge.LeaderEpoch = f.end(), f.Last.LeaderEpoch
		}
		next := sameBase(objects)
		if next[0].key.BaseOffset >= edge.End {
			if next[0].ahead == nil && next[0].key.BaseOffset == edge.End {
				readAhead(ctx, bucket, edge, objects)
			}
			err = f.accept(ctx, bucket, edge, next)
		} else if f.Last != nil {
			overlaps = append(overlaps, overlap{objects, edge.LeaderEpoch})
		}
		objects = objects[len(next):]
	}
	return overlaps, err
}

// sameBase returns the leading objects that have the same base offset.
func sameBase(objects []found) []found {
	n := 1
	for n < len(objects) && objects[n].key.BaseOffset == objects[0].key.BaseOffset {
		n++
	}
	return objects[:n]
}

// found is a remote segment from a bucket listing, with its parsed key.
type found struct {
	key   segment.Key
	bytes int64
	ahead *tailRead // the prefetched tail; nil if it was not prefetched or is already consumed
}

type tailRead struct {
	tail *segment.Tail
	err  error
}

// tailsAhead is the number of segment tails of one partition that are read at a time. It is small because a read can
// take 256 KiB or more, and many partitions are rolled forward in parallel.
const tailsAhead = 8

// readAhead prefetches, in parallel, the tails of the objects that are expected to continue the log.
func readAhead(ctx context.Context, bucket objectstore.Bucket, edge Edge, objects []found) {
	var reading sync.WaitGroup
	defer reading.Wait()
	for i, started := 0, 0; i < len(objects) && objects[i].key.BaseOffset <= edge.End && started < tailsAhead; i++ {
		object := &objects[i]
		if object.key.BaseOffset < edge.End || object.key.LeaderEpoch < edge.LeaderEpoch {
			continue
		}
		edge.End, edge.LeaderEpoch, started = object.key.EndOffset, object.key.LeaderEpoch, started+1
		reading.Go(func() {
			tail, err := object.readTail(ctx, bucket)
			object.ahead = &tailRead{tail, err}
		})
	}
}

func (o *found) readTail(ctx context.Context, bucket objectstore.Bucket) (*segment.Tail, error) {
	if read := o.ahead; read != nil {
		o.ahead = nil
		return read.tail, read.err
	}
	return segment.ReadTail(ctx, bucket, o.key.String(), o.bytes, 0)
}

// abandonedSuffix is appended to a segment's key to name the marker object that Abandon writes. The marker therefore
// follows the segment in a listing.
const abandonedSuffix = ".abandoned"

// Abandon writes a marker object that makes RollForward ignore the segment with the given key.
func Abandon(ctx context.Context, bucket objectstore.Bucket, key segment.Key) error {
	return putObject(ctx, bucket, key.String()+abandonedSuffix, []byte("`firn tier adopt` has given up this segment.\n"))
}

// KeysBeyond lists the segments that begin at an edge or later, except for abandoned ones.
func KeysBeyond(ctx context.Context, bucket objectstore.Bucket, edge Edge) ([]segment.Key, error) {
	objects, err := listBeyond(ctx, bucket, edge)
	keys := make([]segment.Key, len(objects))
	for i, object := range objects {
		keys[i] = object.key
	}
	return keys, err
}

// listBeyond lists the segments that begin at or after edge.End and are not abandoned, sorted by base offset. Ties are
// broken by highest leader epoch, then by highest end offset.
func listBeyond(ctx context.Context, bucket objectstore.Bucket, edge Edge) ([]found, error) {
	var objects []found
	prefix := segment.Prefix(edge.ClusterID, edge.Partition)
	after := segment.StartAfter(edge.ClusterID, edge.Partition, edge.End)
	err := bucket.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
		if key, err := segment.ParseKey(object.Key); err == nil { // other keys are not segments
			objects = append(objects, found{key: key, bytes: object.Size})
		} else if last := len(objects) - 1; last >= 0 && object.Key == objects[last].key.String()+abandonedSuffix {
			objects = objects[:last]
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the segments after offset %d of %s: %w", edge.End, edge.Partition, err)
	}
	slices.SortFunc(objects, func(a, b found) int {
		return cmp.Or(cmp.Compare(a.key.BaseOffset, b.key.BaseOffset),
			cmp.Compare(b.key.LeaderEpoch, a.key.LeaderEpoch), cmp.Compare(b.key.EndOffset, a.key.EndOffset),
			cmp.Compare(a.key.UploadID.Hex(), b.key.UploadID.Hex()))
	})
	return objects, nil
}

// accept appends to f the first of objects that is intact and continues the log. All objects must have the same base
// offset.
func (f *Forward) accept(ctx context.Context, bucket objectstore.Bucket, edge Edge, objects []found) error {
	for i := range objects {
		object := &objects[i]
		if object.key.LeaderEpoch < edge.LeaderEpoch {
			return nil // the remaining objects have stale epochs too
		}
		tail, err := object.readTail(ctx, bucket)
		switch {
		case segment.IsCorrupt(err) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrArchived):
			f.Damaged = append(f.Damaged, Unreadable{object.key, err})
			continue
		case err != nil:
			return err
		}
		if tail.BaseOffset > edge.End {
			if tail.LogStartOffset < tail.BaseOffset {
				continue // it would leave a gap
			}
			f.Entries = nil // the log start offset had passed the earlier entries when this segment was uploaded
		}
		f.Entries = append(f.Entries, tail.Entry())
		f.Start, f.Last = max(f.Start, tail.LogStartOffset), tail
		f.CompactedEnd = max(f.CompactedEnd, tail.CompactedEnd)
		return nil
	}
	return nil
}
