package fetch

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// OffsetForTimestamp finds the first remote record at or after the log start offset whose timestamp is at or after the
// given one. It normally reads the indexes and some data of just one segment, or of two if the log start offset lies
// inside a segment. If no record matches, the manifest usually suffices. If the record may be lost, it returns the
// first lost offset. After a transaction marker that is newer than the records around it, the search skips segments by
// their time bounds or scans them, and a retry continues where it has stopped.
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
	markers := r.options.LookupsCountMarkers
	for find := tree.FindTimestamp; ; {
		entry, may, err := find(ctx, timestamp, from)
		if !may || err != nil {
			return storage.TimestampOffset{}, false, err
		}
		found, ok, known := r.timestampOnDisk(tp, entry, timestamp, from)
		if !known {
			found, ok, err = r.timestampIn(ctx, tree, entry, timestamp, from, markers)
		}
		if ok || err != nil {
			return found, ok, err
		}
		if !markers && !known && entry.MaxTimestampOffset >= from { // the match was a marker
			find = tree.FindRecordTimestamp
		}
		from = entry.EndOffset
	}
}

// timestampOnDisk searches a remote segment's offset range in the local log, if those offsets are still local. Unless
// the result is known, the caller searches the bucket.
func (r *Reader) timestampOnDisk(tp kafka.TopicIDPartition, entry command.SegmentEntry, timestamp, from int64) (
	found storage.TimestampOffset, ok, known bool,
) {
	from = max(from, entry.BaseOffset)
	log, err := r.options.Local(tp)
	if err != nil || log.TopicID() != tp.ID || log.LocalLogStartOffset() > from {
		return found, false, false
	}
	upTo := min(entry.EndOffset, log.HighWatermark())
	found, ok, err = log.OffsetForTimestamp(timestamp, upTo)
	known = ok && found.Offset >= from || !ok && upTo == entry.EndOffset && log.Damage() == nil
	return found, ok, known && err == nil && log.LocalLogStartOffset() <= from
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
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := r.awaitRun(ctx); err != nil {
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
func (r *Reader) timestampIn(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry,
	timestamp, from int64, markers bool,
) (storage.TimestampOffset, bool, error) {
	search, batches := r.searchOf(ctx, tree, entry, from, markers)
	defer batches.close()
	match, ok, err := search.First(timestamp)
	if !ok || err != nil {
		return storage.TimestampOffset{}, false, err
	}
	return batches.at(match), true, nil
}

// MaxTimestamp finds the first remote record with the largest timestamp, if that is at least atLeast. It ignores the
// segments from offset below on. The manifest says which segments to read, and has the result if markers count and the
// log start offset has not passed that record.
func (r *Reader) MaxTimestamp(ctx context.Context, tp kafka.TopicIDPartition, atLeast, below int64) (
	storage.TimestampOffset, bool, error,
) {
	var peak manifest.Peak
	err := r.lookUp(ctx, tp, func(ctx context.Context, tree *manifest.Tree) (err error) {
		peak, err = r.peakOf(ctx, tree, manifest.PeakQuery{From: tree.VisibleStart, To: below, AtLeast: atLeast})
		return err
	})
	if err != nil || peak.Offset < 0 || peak.Timestamp < atLeast {
		return storage.TimestampOffset{}, false, err
	}
	return storage.TimestampOffset{
		Offset: peak.Offset, Timestamp: peak.Timestamp, Epoch: r.localEpoch(tp, peak.Offset),
	}, true, nil
}

// peakOf completes and runs a query. Of the segments that it compares by their time bounds, it reads only the winner.
func (r *Reader) peakOf(ctx context.Context, tree *manifest.Tree, query manifest.PeakQuery) (manifest.Peak, error) {
	markers := r.options.LookupsCountMarkers
	byBounds := map[int64]command.SegmentEntry{}
	query.Trusts = func(s command.Summary) bool { return markers && s.MaxTimestampOffset >= query.From }
	query.Of = func(ctx context.Context, entry command.SegmentEntry) (manifest.Peak, error) {
		if markers || !manifest.HasBounds(entry) {
			return r.peakIn(ctx, tree, entry, query.From, entry.MaxTimestamp, markers)
		}
		largest, err := tree.RecordsMax(ctx, entry)
		if err == nil && entry.BaseOffset < query.From && largest >= query.AtLeast {
			return r.peakIn(ctx, tree, entry, query.From, largest, false)
		}
		byBounds[entry.BaseOffset] = entry
		return manifest.Peak{Timestamp: largest, Offset: entry.BaseOffset}, err
	}
	peak, err := tree.MaxTimestamp(ctx, query)
	if entry, found := byBounds[peak.Offset]; found && err == nil && peak.Timestamp >= query.AtLeast {
		return r.peakIn(ctx, tree, entry, query.From, peak.Timestamp, false)
	}
	return peak, err
}

// peakIn finds the record with the largest timestamp in a segment, starting at offset from. bound is an upper bound.
func (r *Reader) peakIn(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, from, bound int64,
	markers bool,
) (manifest.Peak, error) {
	search, batches := r.searchOf(ctx, tree, entry, from, markers)
	defer batches.close()
	if bound == entry.MaxTimestamp && entry.MaxTimestampOffset < from {
		bound = record.NoTimestamp
	}
	match, ok, err := search.Largest(bound)
	if !ok {
		return manifest.Peak{Timestamp: -1, Offset: -1}, err
	}
	return manifest.Peak{Timestamp: match.Timestamp, Offset: match.Offset}, err
}

// ScanNewest implements manifest.Options.ScanNewest.
func (r *Reader) ScanNewest(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry) (int64, error) {
	if err := r.enter(); err != nil {
		return 0, err
	}
	defer r.leave()
	_ = r.awaitRun(ctx) // if ctx has ended, the search fails unless it has its result already
	if objectstore.FlowOf(ctx) == nil {
		ctx = objectstore.WithFlow(ctx, lookUpFlow{})
	}
	peak, err := r.peakIn(ctx, tree, entry, tree.VisibleStart, entry.MaxTimestamp, false)
	return peak.Timestamp, err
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
