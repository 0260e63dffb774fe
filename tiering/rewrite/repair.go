package rewrite

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// Replica is the local log of an in-sync replica, which may be on another broker.
type Replica interface {
	// Read returns the first batches of the offsets [from, to), or nothing if there are none.
	Read(ctx context.Context, from, to int64) ([]byte, error)
	// StateAt returns the log's state at an offset, as a segment.Tail in which only LeaderEpochs, ProducerSnapshot and
	// CompactedEnd are set.
	StateAt(ctx context.Context, offset int64) (*segment.Tail, error)
}

// Repair describes the replacement of a damaged segment or manifest object with a replica's records.
//
// The new items cover the same offsets as Old, except those below the log start offset, because a manifest has no gaps.
// Offsets that the replica lacks get a placeholder: an entry without an object, whose reads fail as those of Old did.
// For example, Old has the offsets [0, 1000), and the replica only [600, 1000). From is then 600, and Old is replaced
// with a placeholder for [0, 600) and a new segment for [600, 1000). With Keep, the damaged object stays in the bucket,
// and the placeholder's upload id is the complement of its id, by which it is found again.
//
// A later repair (see Recover) has the placeholder as Old, and reads from the kept object. If that is intact only in
// [0, 400), to is 400: a segment replaces those offsets, and the placeholder shrinks to [400, 600).
//
// If Old is a manifest object, the segments below it are unknown. Its records are uploaded as segments of about
// repairBytes and sealed in new leaves, and the objects that a listing finds in its range become garbage.
type Repair struct {
	Old command.Item
	// From is the first offset to upload. Any of Old's offsets between the log start offset and From stay missing.
	From int64
	// to, if not 0, is the offset from which Old, which must be a placeholder, stays. From must then skip no records.
	to int64
	// Keep leaves the object of Old, which must be a segment, in the bucket if some of its offsets stay missing.
	Keep    bool
	Replica Replica
	Aborted []storage.AbortedTransaction // the aborted transactions in the uploaded offsets
	// Allow can veto the repair by returning an error. size is the total size of the replacement batches. It is called
	// before the last segment is uploaded, and before each attempt to commit.
	Allow func(size int64) error
}

// repairBytes is the target size of the new segments when the records listed by a lost manifest object are uploaded
// again.
const repairBytes = 1 << 30

// reupload is a Repair in progress.
type reupload struct {
	Repair
	plan
	old    command.SegmentEntry // the offset range, times and leader epoch for the new segments
	size   int64
	leases []*lease.Lease
}

// Reupload uploads a replica's records in place of a damaged object, and replaces it with a single metadata commit. If
// the object is no longer part of the log, the error is storage.ErrSegmentsChanged.
func (l *Log) Reupload(ctx context.Context, repair Repair) (err error) {
	r := &reupload{Repair: repair, plan: l.planFor(repair.Old)}
	defer func() {
		for _, held := range r.leases {
			held.Release()
		}
	}()
	base, err := r.prepare(ctx)
	for err == nil && base < r.old.EndOffset {
		base, err = r.uploadNext(ctx, base)
	}
	if err != nil {
		return err
	}
	// Upload ids reserved from here on are not renewed, so finish before their reservations expire.
	ctx, cancel := context.WithTimeout(ctx, l.options.Deadline)
	defer cancel()
	if err := r.finish(ctx); err != nil {
		return err
	}
	var rejection error
	r.sink.wanted = func(logStart int64) bool {
		rejection = r.Allow(r.size)
		return rejection == nil && logStart < r.added[0].Summary().EndOffset
	}
	err = l.swap(ctx, r.plan)
	return cmp.Or(rejection, err)
}

// planFor returns a plan to replace old, a segment or a manifest object. The caller adds the new items.
func (l *Log) planFor(old command.Item) plan {
	s := old.Summary()
	return plan{log: l, sink: &Sink{
		log: l, firstBase: s.BaseOffset, endBase: s.EndOffset, old: []command.SegmentEntry{{UploadID: s.UploadID}},
		wanted: func(logStart int64) bool { return logStart < s.EndOffset },
	}}
}

// prepare sets up the repair, and returns the base offset of the first new segment.
func (r *reupload) prepare(ctx context.Context) (base int64, err error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	l, s := r.log, r.Old.Summary()
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return 0, err
	}
	r.old = command.SegmentEntry{
		BaseOffset: s.BaseOffset, EndOffset: s.EndOffset, LeaderEpoch: s.LeaderEpoch, MinTimestamp: s.MinTimestamp,
		MaxTimestamp: s.MaxTimestamp, MaxTimestampOffset: s.MaxTimestampOffset,
		FirstAppendedAt: s.FirstAppendedAt, LastAppendedAt: s.LastAppendedAt,
	}
	r.old.EndOffset = cmp.Or(r.to, s.EndOffset)
	if base = s.BaseOffset; r.From > tree.Start {
		base = r.From
	}
	// A manifest object carries the leader epoch in which it was sealed, which may exceed the next segment's. Segment
	// epochs must not decrease.
	if next, found, _ := tree.Find(ctx, s.EndOffset); found && s.Level > 0 {
		r.old.LeaderEpoch = min(r.old.LeaderEpoch, next.LeaderEpoch)
	}
	// List the objects that the lost manifest object referred to, in order to mark them as garbage. Nothing else refers to
	// them.
	for level := range s.Level {
		objects, err := l.listWithin(ctx, s, level)
		if err != nil {
			return 0, err
		}
		for _, object := range objects {
			if object.key.EndOffset <= tree.Start {
				continue // it is garbage already
			}
			if object.key.BaseOffset < base {
				return 0, fmt.Errorf("only %s has some of the records", object.key)
			}
			r.discard(object.item())
		}
	}
	return base, nil
}

// uploadNext uploads the segment that starts at an offset, and returns its end offset.
func (r *reupload) uploadNext(ctx context.Context, base int64) (end int64, err error) {
	l, old := r.log, r.old
	old.BaseOffset = base
	s, err := l.replace([]command.SegmentEntry{old}, base, old.EndOffset)
	if err != nil {
		return 0, err
	}
	defer s.Abort()
	// Accept less free space than usual: the disk may be full of local segments that cannot be deleted until this repair
	// is done.
	s.leaveBytes /= 4
	if err := r.fill(ctx, s); err != nil {
		return 0, err
	}
	if r.size += s.size; s.endBase == old.EndOffset {
		if err := r.Allow(r.size); err != nil {
			return 0, err
		}
	}
	for _, aborted := range r.Aborted {
		if aborted.FirstOffset < s.endBase && aborted.LastOffset >= base {
			s.KeepAborted(aborted)
		}
	}
	s.aborted = (&abortedList{all: s.aborted}).byMarker()
	last, err := r.Replica.StateAt(ctx, s.endBase)
	if err != nil {
		return 0, err
	}
	last.LogStartOffset = l.start
	leased, held, id, err := l.lease(ctx, base, nil)
	if err != nil {
		return 0, err
	}
	r.leases = append(r.leases, held)
	entry, err := s.put(leased, id, last)
	if err != nil {
		return 0, held.Explain(err)
	}
	r.added, r.consumed = append(r.added, entry), append(r.consumed, id)
	return s.endBase, nil
}

// fill copies the replica's batches into a sink, and lowers its end offset if they do not all fit.
func (r *reupload) fill(ctx context.Context, s *Sink) error {
	for next := max(s.firstBase, r.From); next < s.endBase && ctx.Err() == nil; {
		batches, err := r.Replica.Read(ctx, next, s.endBase)
		if err != nil || len(batches) == 0 {
			return err
		}
		size := 0
		for size < len(batches) {
			batch, _, err := record.Next(batches[size:])
			if err != nil {
				return err
			}
			if batch.NextOffset() <= next {
				return fmt.Errorf("the replica has returned %s for offset %d", batch.String(), next)
			}
			written, tooFar := s.size+int64(size), batch.LastOffset()-s.indexBase > math.MaxInt32
			if written == 0 && tooFar {
				s.indexBase = batch.BaseOffset()
			} else if tooFar || written >= repairBytes && r.Old.Summary().Level > 0 {
				s.endBase = next
				break
			}
			next, size = batch.NextOffset(), size+len(batch)
		}
		if err := s.Append(batches[:size]); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// finish completes r.added, the items that replace the old one. It adds a placeholder for unrecovered offsets and, if
// the old item was a manifest object, writes the entries to new leaves.
func (r *reupload) finish(ctx context.Context) error {
	if r.added[0].Summary().BaseOffset > r.old.BaseOffset {
		placeholder, err := r.placeholder(ctx)
		if err != nil {
			return err
		}
		r.added = slices.Insert(r.added, 0, command.Item(placeholder))
	}
	if rest, isSegment := r.Old.(command.SegmentEntry); isSegment {
		if r.old.EndOffset < rest.EndOffset { // only a placeholder is uploaded without its end
			if rest.BaseOffset = r.old.EndOffset; rest.MaxTimestampOffset >= 0 {
				rest.MaxTimestampOffset = max(rest.MaxTimestampOffset, rest.BaseOffset)
			}
			r.added = append(r.added, rest)
		}
		return nil
	}
	var leaves []command.Item
	for entries := range slices.Chunk(r.added, manifest.DefaultShape().Leaf) {
		leaf, err := r.seal(ctx, entries)
		if err != nil {
			return err
		}
		leaves = append(leaves, leaf)
	}
	r.added = leaves
	return nil
}

// placeholder returns an entry without an object for the offsets that no replica has.
func (r *reupload) placeholder(ctx context.Context) (command.SegmentEntry, error) {
	l, old, missing := r.log, r.Old.Summary(), r.old
	missing.EndOffset, missing.MaxTimestampOffset = r.From, min(old.MaxTimestampOffset, r.From-1)
	missing.TailBytes, missing.ObjectBytes = command.PlaceholderBytes, command.PlaceholderBytes
	if r.Keep { // the largest timestamp stays too, so that retention does not delete the kept object early
		if missing.UploadID = old.UploadID; !old.IsPlaceholder() {
			missing.UploadID = command.Complement(old.UploadID)
		}
		return missing.WithOrigin(old.Origin()), nil
	}
	ids, err := l.reserve(ctx, 1, missing.BaseOffset)
	if err != nil {
		return missing, err
	}
	missing.UploadID, r.consumed = ids[0], append(r.consumed, ids[0])
	if old.MaxTimestampOffset >= r.From {
		missing.MaxTimestamp = max(r.added[0].Summary().MinTimestamp, missing.MinTimestamp)
	}
	return missing.WithOrigin(l.topic.Origin()), nil
}
