package fetch

import (
	"cmp"
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/skip"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// OffsetForTimestamp finds the first remote record at or after the log start offset whose timestamp is at or after the
// given one. It normally reads the indexes and some data of just one segment, or of two if the log start offset lies
// inside a segment. If no record matches, the manifest usually suffices. If the record may be lost, it returns the
// first lost offset.
func (r *Reader) OffsetForTimestamp(ctx context.Context, tp kafka.TopicIDPartition, timestamp int64) (
	found storage.TimestampOffset, ok bool, err error,
) {
	err = r.lookUp(ctx, tp, func(ctx context.Context, tree *manifest.Tree) error {
		if found, ok, err = r.search(ctx, tp, tree, timestamp, tree.VisibleStart); err != nil {
			return err
		}
		result := tree.End
		if ok {
			result = found.Offset
		}
		offset, isLost, err := r.lostBefore(ctx, tp, tree, timestamp, result)
		if isLost {
			found, ok = storage.TimestampOffset{Offset: offset, Timestamp: timestamp, Epoch: r.localEpoch(tp, offset)}, true
		}
		return err
	})
	if err != nil {
		return storage.TimestampOffset{}, false, err
	}
	return found, ok, nil
}

// search finds the first intact record whose offset is at least from and whose timestamp is at least timestamp.
func (r *Reader) search(ctx context.Context, tp kafka.TopicIDPartition, tree *manifest.Tree, timestamp, from int64) (
	storage.TimestampOffset, bool, error,
) {
	for {
		entry, may, err := tree.FindTimestamp(ctx, timestamp, from)
		if !may || err != nil {
			return storage.TimestampOffset{}, false, err
		}
		if found, ok := r.timestampOnDisk(tp, entry, timestamp, from); ok {
			return found, true, nil
		}
		if found, ok, err := r.timestampIn(ctx, segmentOf(tree, entry), timestamp, from); ok || err != nil {
			return found, ok, err
		}
		from = entry.EndOffset
	}
}

// timestampOnDisk searches a remote segment's offset range in the local log, if those offsets are still local. If it
// returns false, the caller searches the bucket.
func (r *Reader) timestampOnDisk(tp kafka.TopicIDPartition, entry command.SegmentEntry, timestamp, from int64) (
	storage.TimestampOffset, bool,
) {
	from = max(from, entry.BaseOffset)
	log, err := r.options.Local(tp)
	if err != nil || log.TopicID() != tp.ID || log.LocalLogStartOffset() > from {
		return storage.TimestampOffset{}, false
	}
	found, ok, err := log.OffsetForTimestamp(timestamp, min(entry.EndOffset, log.HighWatermark()))
	return found, ok && err == nil && found.Offset >= from && log.LocalLogStartOffset() <= from
}

// lookUpFlow is the objectstore.WithFlow key for look-ups whose context has none, such as those of share groups.
type lookUpFlow struct{}

// lookUp runs a look-up against the manifest, and tracks it as an in-flight request.
func (r *Reader) lookUp(
	ctx context.Context, tp kafka.TopicIDPartition, use func(context.Context, *manifest.Tree) error,
) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.leave()
	// Downloads outlive their request, so a canceled request must not start any for its remaining partitions.
	if err := cmp.Or(ctx.Err(), r.awaitRun(ctx)); err != nil {
		return err
	}
	if objectstore.FlowOf(ctx) == nil {
		ctx = objectstore.WithFlow(ctx, lookUpFlow{})
	}
	err := r.withTree(ctx, tp, func(tree *manifest.Tree) error { return use(ctx, tree) })
	if err != nil {
		return r.classifyError(ctx, r.topicName(tp), fmt.Errorf("look up a timestamp in %s: %w", tp, err))
	}
	return nil
}

// lookInto returns a handle on a remote segment for a timestamp look-up, whose downloads have priority over those of
// consumers. The caller must call end to release the handle's chunks.
func (r *Reader) lookInto(ctx context.Context, in remoteSegment) (o *object, end func()) {
	o = r.newObject(r.chunks.beginLookUp(objectstore.FlowOf(ctx)), in)
	return o, func() {
		o.close(nil)
		r.chunks.end(o.visit)
	}
}

// timestampIn searches one segment for a timestamp, starting at offset from.
func (r *Reader) timestampIn(ctx context.Context, entry remoteSegment, timestamp, from int64) (
	found storage.TimestampOffset, ok bool, err error,
) {
	o, end := r.lookInto(ctx, entry)
	defer end()
	if err := o.open(ctx); err != nil {
		return found, false, err
	}
	from = max(from, o.tail.BaseOffset)
	for position := max(o.tail.PositionForTimestamp(timestamp), o.tail.Position(from)); position < o.tail.DataBytes; {
		at, err := o.header(ctx, position)
		if err != nil {
			return found, false, err
		}
		if at.header.MaxTimestamp() >= timestamp && at.header.NextOffset() > from {
			match, ok, err := o.look(ctx, at, timestamp, from)
			if ok || err != nil {
				return match, ok, err
			}
		}
		position = at.end()
	}
	return found, false, nil
}

// look finds the first record in a batch whose offset is at least from and whose timestamp is at least timestamp.
func (o *object) look(ctx context.Context, at batchAt, timestamp, from int64) (storage.TimestampOffset, bool, error) {
	batch, err := o.batch(ctx, at)
	if err != nil {
		return storage.TimestampOffset{}, false, err
	}
	match, ok, err := o.reader.lookup.OffsetForTimestamp(batch, timestamp, from)
	if !ok || err != nil {
		return storage.TimestampOffset{}, false, err
	}
	return o.at(match), true, nil
}

// at converts match to a storage.TimestampOffset by adding the record's leader epoch.
func (o *object) at(match record.TimestampOffset) storage.TimestampOffset {
	return storage.TimestampOffset{
		Offset: match.Offset, Timestamp: match.Timestamp, Epoch: o.tail.LeaderEpochs.At(match.Offset),
	}
}

// MaxTimestamp finds the first remote record with the largest timestamp. The manifest usually has the result. If the
// log start offset has passed the record with a segment's largest timestamp, the rest of that segment is read.
func (r *Reader) MaxTimestamp(ctx context.Context, tp kafka.TopicIDPartition) (
	found storage.TimestampOffset, ok bool, err error,
) {
	err = r.lookUp(ctx, tp, func(ctx context.Context, tree *manifest.Tree) error {
		found.Timestamp = record.NoTimestamp
		peak, has, err := tree.MaxTimestamp(ctx, tree.VisibleStart)
		if err != nil {
			return err
		}
		if ok = has; has {
			found = storage.TimestampOffset{
				Offset: peak.Offset, Timestamp: peak.Timestamp, Epoch: r.localEpoch(tp, peak.Offset),
			}
		}
		cut, straddles, err := tree.Straddling(ctx, tree.VisibleStart)
		if !straddles || err != nil || cut.MaxTimestamp < found.Timestamp {
			return err
		}
		rest, has, err := r.maxTimestampIn(ctx, segmentOf(tree, cut), tree.VisibleStart)
		if has && rest.Timestamp >= found.Timestamp { // on a tie, the lower offset wins
			found, ok = rest, true
		}
		return err
	})
	if err != nil {
		return storage.TimestampOffset{}, false, err
	}
	return found, ok, nil
}

// localEpoch returns the leader epoch of an offset from the local log, whose epoch cache also covers remote offsets. It
// returns kafka.NoLeaderEpoch if the log is unavailable.
func (r *Reader) localEpoch(tp kafka.TopicIDPartition, offset int64) kafka.LeaderEpoch {
	log, err := r.options.Local(tp)
	if err != nil {
		return kafka.NoLeaderEpoch
	}
	return log.EpochAt(offset)
}

// maxTimestampIn finds the record with the largest timestamp in a segment, starting at offset from.
func (r *Reader) maxTimestampIn(ctx context.Context, entry remoteSegment, from int64) (
	best storage.TimestampOffset, ok bool, err error,
) {
	o, end := r.lookInto(ctx, entry)
	defer end()
	if err := o.open(ctx); err != nil {
		return best, false, err
	}
	best.Timestamp = record.NoTimestamp
	for position := o.tail.Position(from); position < o.tail.DataBytes; {
		at, err := o.header(ctx, position)
		if err != nil {
			return best, false, err
		}
		// The first batch may contain records below from, so its header's maximum timestamp is only an upper bound.
		if at.header.NextOffset() > from && at.header.MaxTimestamp() > best.Timestamp {
			match, has, err := o.largest(ctx, at, from)
			if err != nil {
				return best, false, err
			}
			if has && match.Timestamp > best.Timestamp {
				best, ok = match, true
			}
		}
		position = at.end()
		o.close(nil) // release the chunks read so far, so that a long segment is not held in memory all at once
	}
	return best, ok, nil
}

// largest finds the first record of a batch, from an offset on, with the largest timestamp.
func (o *object) largest(ctx context.Context, at batchAt, from int64) (
	best storage.TimestampOffset, ok bool, err error,
) {
	batch, err := o.batch(ctx, at)
	if err != nil {
		return best, false, err
	}
	match, ok, err := o.reader.lookup.MaxTimestamp(batch, from)
	if !ok || err != nil {
		return best, false, err
	}
	return o.at(match), true, nil
}

// Skips returns the offset ranges, from a given offset on, that a time window query can skip.
func (r *Reader) Skips(ctx context.Context, tp kafka.TopicIDPartition, from int64, query skip.Query) (
	skips skip.List, err error,
) {
	err = r.lookUp(ctx, tp, func(ctx context.Context, tree *manifest.Tree) error {
		skips, err = tree.Skips(ctx, max(from, tree.VisibleStart), query)
		return err
	})
	return skips, err
}
