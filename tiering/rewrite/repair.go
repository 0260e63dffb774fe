package rewrite

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/system/watchdog"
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
// With Original, the same commit adds that object's intact records. If it is corrupt only in [400, 450), segments
// replace [0, 400) and [450, 600) too, so the placeholder hides no record that readers could get before. A later repair
// has the placeholder as Old, and may have only an Original.
//
// If Old is a manifest object, the segments below it are unknown. Its records are uploaded as segments of about
// repairBytes and sealed in new leaves, and the objects that a listing finds in its range become garbage.
type Repair struct {
	Old command.Item
	// From is the first offset to upload from Replica. Without a Replica, it is the end offset of Old.
	From int64
	// Original, if not nil, supplies offsets between the log start offset and From. It requires Keep. The offsets that it
	// cannot supply stay missing.
	Original *Stored
	// Keep leaves the object of Old, which must be a segment, in the bucket if some of its offsets stay missing.
	Keep    bool
	Replica Replica
	Aborted []storage.AbortedTransaction // the aborted transactions in the offsets of Replica
	// Allow can veto the repair by returning an error. size is the total size of the replica's batches. It is called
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
	old      command.SegmentEntry // the offset range, times and leader epoch for the new segments
	size     int64
	logStart int64
	leases   []*lease.Lease
}

// portion is a range of offsets [base, end) that is uploaded from one source. Its records below from are left out.
type portion struct {
	base, from, end int64
	replica         Replica
	aborted         []storage.AbortedTransaction
}

// Reupload uploads new segments in place of a damaged object, and replaces it with a single metadata commit. whole is
// false if a placeholder remains. If the object is no longer part of the log, the error is storage.ErrSegmentsChanged.
func (l *Log) Reupload(ctx context.Context, repair Repair) (whole bool, err error) {
	r := &reupload{Repair: repair, plan: l.planFor(repair.Old)}
	defer func() {
		for _, held := range r.leases {
			held.Release()
		}
	}()
	base, err := r.prepare(ctx)
	if err == nil && r.Replica != nil { // first, because Allow may reject its records
		err = r.upload(ctx, portion{base: base, from: r.From, end: r.old.EndOffset, replica: r.Replica, aborted: r.Aborted})
	}
	size := r.size
	if err == nil && r.Original != nil && base > r.old.BaseOffset {
		err = r.copyOriginal(ctx, max(r.old.BaseOffset, r.logStart), base)
	}
	if err != nil || len(r.added) == 0 {
		return false, cmp.Or(err, storage.ErrSegmentsChanged)
	}
	// Upload ids reserved from here on are not renewed, so finish before their reservations expire.
	ctx, cancel := context.WithTimeout(ctx, l.options.Deadline)
	defer cancel()
	if whole, err = r.finish(ctx); err != nil {
		return false, err
	}
	var rejection error
	r.sink.wanted = func(logStart int64) bool {
		rejection = r.Allow(size)
		return rejection == nil && logStart < r.added[0].Summary().EndOffset
	}
	err = l.swap(ctx, r.plan)
	return whole, cmp.Or(rejection, err)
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
	r.logStart = tree.Start
	base = s.BaseOffset
	if r.From > tree.Start {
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

// upload uploads the segments of a portion.
func (r *reupload) upload(ctx context.Context, p portion) (err error) {
	for err == nil && p.base < p.end {
		p.base, err = r.uploadNext(ctx, p)
	}
	return err
}

// uploadNext uploads the first segment of a portion, and returns its end offset.
func (r *reupload) uploadNext(ctx context.Context, p portion) (end int64, err error) {
	l, old, base := r.log, r.old, p.base
	old.BaseOffset, old.EndOffset = base, p.end
	s, err := l.replace([]command.SegmentEntry{old}, base, old.EndOffset)
	if err != nil {
		return 0, err
	}
	defer s.Abort()
	// Accept less free space than usual: the disk may be full of local segments that cannot be deleted until this repair
	// is done.
	s.leaveBytes /= 4
	if err := r.fill(ctx, s, p); err != nil {
		return 0, err
	}
	r.size += s.size
	if s.endBase == r.old.EndOffset {
		if err := r.Allow(r.size); err != nil {
			return 0, err
		}
	}
	for _, aborted := range p.aborted {
		if aborted.FirstOffset < s.endBase && aborted.LastOffset >= base {
			s.KeepAborted(aborted)
		}
	}
	s.aborted = (&abortedList{all: s.aborted}).byMarker()
	last, err := p.replica.StateAt(ctx, s.endBase)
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

// fill copies a portion's batches into a sink, and lowers its end offset if they do not all fit.
func (r *reupload) fill(ctx context.Context, s *Sink, p portion) error {
	for next := max(s.firstBase, p.from); next < s.endBase && ctx.Err() == nil; {
		batches, err := p.replica.Read(ctx, next, s.endBase)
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
func (r *reupload) finish(ctx context.Context) (whole bool, err error) {
	slices.SortFunc(r.added, func(a, b command.Item) int {
		return cmp.Compare(a.Summary().BaseOffset, b.Summary().BaseOffset)
	})
	at, base, end := 0, r.old.BaseOffset, r.old.EndOffset // the portions leave at most one gap
	for ; at < len(r.added) && r.added[at].Summary().BaseOffset == base; at++ {
		base = r.added[at].Summary().EndOffset
	}
	if at < len(r.added) {
		end = r.added[at].Summary().BaseOffset
	}
	if whole = base == end; !whole {
		placeholder, err := r.placeholder(ctx, base, end)
		if err != nil {
			return false, err
		}
		r.added = slices.Insert(r.added, at, command.Item(placeholder))
	}
	if _, isSegment := r.Old.(command.SegmentEntry); isSegment {
		return whole, nil
	}
	var leaves []command.Item
	for entries := range slices.Chunk(r.added, manifest.DefaultShape().Leaf) {
		leaf, err := r.seal(ctx, entries)
		if err != nil {
			return false, err
		}
		leaves = append(leaves, leaf)
	}
	r.added = leaves
	return whole, nil
}

// placeholder returns an entry without an object for the offsets [base, end).
func (r *reupload) placeholder(ctx context.Context, base, end int64) (command.SegmentEntry, error) {
	l, old, missing := r.log, r.Old.Summary(), r.old
	missing.BaseOffset, missing.EndOffset = base, end
	if old.MaxTimestampOffset >= 0 {
		missing.MaxTimestampOffset = min(max(old.MaxTimestampOffset, base), end-1)
	}
	missing.TailBytes, missing.ObjectBytes = command.PlaceholderBytes, command.PlaceholderBytes
	if r.Keep { // the largest timestamp stays too, so that retention does not delete the kept object early
		missing.UploadID = old.UploadID
		if !old.IsPlaceholder() {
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
