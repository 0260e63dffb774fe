package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
)

// target selects the records to erase in one partition.
type target struct {
	list      *keylist.List
	partition int32
	covered   image.ErasedPartition
	heavy     *heavy.Budget
	// found, if set, is called with each entry of the list for which a record is erased.
	found func(entry int)
	// lost is true if records of earlier leader epochs above covered.End also match. A restore leaves such records behind.
	lost bool
}

func (t *target) covers(batch record.Batch) bool {
	return !batch.IsControl() && batch.Count() > 0 && batch.LeaderEpoch() <= t.covered.Epoch
}

// finder matches records with a target. It is not safe for concurrent use.
type finder struct {
	*target
	values *keylist.Matcher // nil for keys and offsets
	match  keylist.Match    // of each key or offset in the list
	err    error            // why a record could not be matched; see keylist.Matcher.Match
}

func (t *target) finder() *finder {
	f := &finder{target: t, values: t.list.Matcher(), match: keylist.Match{Erase: true}}
	if f.values != nil {
		f.values.Found = t.found
	}
	return f
}

// find returns what the list says about a record, or nil if that is nothing. covers must be true for the batch.
func (f *finder) find(batch record.Batch, r *record.Record) *keylist.Match {
	offset := batch.BaseOffset() + int64(r.OffsetDelta)
	if offset >= f.covered.End && (!f.lost || batch.LeaderEpoch() >= f.covered.Epoch) || f.err != nil {
		return nil
	}
	if f.values != nil {
		return f.findValue(r)
	}
	entry, found := f.list.Find(f.partition, offset, r.Key)
	if !found {
		return nil
	}
	if f.found != nil {
		f.found(entry)
	}
	return &f.match
}

func (f *finder) findValue(r *record.Record) (m *keylist.Match) {
	if m, f.err = f.values.Match(r.Value, r.Headers()); m != nil && f.lost {
		// Like a corrupt copy, one with a schema that the topic did not have may hold anything.
		m.Erase = m.Erase || errors.Is(m.Doubt, schema.ErrNotFixed)
	}
	return m
}

// erases reports whether a record is to be erased.
func (f *finder) erases(batch record.Batch, r *record.Record) bool {
	m := f.find(batch, r)
	return m != nil && m.Erase
}

// mayBeIn reports whether a remote segment may contain a record to erase. The first segment can hold records below its
// base offset.
func (t *target) mayBeIn(tree *manifest.Tree, entry command.SegmentEntry) bool {
	if entry.BaseOffset <= tree.Start {
		entry.BaseOffset = 0
	}
	return t.list.MayMatch(t.partition, entry.BaseOffset, entry.EndOffset)
}

// visitor returns a function that calls match with each result of finder.find for a batch. The function is not safe
// for concurrent use.
func (t *target) visitor(match func(offset, timestampMs int64, m *keylist.Match) error) func(record.Batch) error {
	var records record.Iterator
	f, seen := t.finder(), 0
	return func(batch record.Batch) error {
		if !t.covers(batch) {
			return nil
		}
		_ = records.Reset(batch) // records.Err returns the error
		for records.Next() {
			seen++
			if seen%record.ChooserRecords == 0 {
				t.heavy.Yield()
			}
			if m := f.find(batch, records.Record()); m != nil {
				if err := match(records.Offset(), records.Timestamp(), m); err != nil {
					return err
				}
			}
		}
		return cmp.Or(f.err, asDamage(batch, records.Err()))
	}
}

func asDamage(batch record.Batch, err error) error {
	if err == nil {
		return nil
	}
	base := batch.BaseOffset()
	return &rewrite.DamagedError{BaseOffset: base, Err: fmt.Errorf("read the batch at offset %d: %w", base, err)}
}

func isDamage(err error) bool {
	var damaged *rewrite.DamagedError
	return errors.As(err, &damaged)
}

var errMatch = errors.New("found a match")

func stopAtMatch(_, _ int64, m *keylist.Match) error {
	if m.Erase {
		return errMatch
	}
	return nil
}

// hasMatch reports whether an object contains a record to erase. It stops reading at the first match.
func (r *Eraser) hasMatch(ctx context.Context, t *target, object rewrite.Stored) (bool, error) {
	err := r.options.Rewriter.Scan(ctx, object, t.visitor(stopAtMatch))
	if err == errMatch {
		return true, nil
	}
	return false, err
}

func stored(tree *manifest.Tree, entry command.SegmentEntry) rewrite.Stored {
	return rewrite.Listed(tree.Key(entry), entry)
}

// scanWeight returns the memory for a scan of an object of the given size.
func scanWeight(bytes int64) int64 { return min(rewrite.Weight(bytes), rewrite.ScanBytes) }

// scanEach calls scan concurrently for remote segments, using at most rewrite.ShareBytes, and yields the results in
// order.
func scanEach[R any](ctx context.Context, entries []command.SegmentEntry,
	scan func(context.Context, command.SegmentEntry) (R, error),
) iter.Seq2[R, error] {
	return limit.Ordered(ctx, limit.Window[command.SegmentEntry]{
		Items: objectstore.MaxRequests, Bytes: rewrite.ShareBytes,
		Size: func(entry command.SegmentEntry) int64 { return scanWeight(entry.UnpackedBytes()) },
	}, limit.Each(entries), scan)
}

// weightOf returns the share of the rewrite budget needed to process the given remote segments.
func weightOf(entries []command.SegmentEntry) (weight int64) {
	for _, entry := range entries {
		weight += rewrite.Weight(entry.UnpackedBytes())
	}
	return weight
}

// filter removes the matching records from one remote segment.
type filter struct {
	*finder
	erasure   kafka.UUID
	producers map[int64]storage.LastRecord
	remoteEnd int64

	records record.Filter
	batch   record.Batch
	keep    [record.ChooserRecords]bool
	removed int64
}

// Append implements rewrite.Filter. It drops batches that become empty, because some clients stall on them. There are
// two exceptions: a producer's last batch, which carries its sequence number, and the last remote batch, without which
// consumers would not reach the end offset.
func (f *filter) Append(dst []byte, batch record.Batch) ([]byte, error) {
	if !f.covers(batch) {
		return append(dst, batch...), nil
	}
	f.batch = batch
	last, known := f.producers[batch.ProducerID()]
	out, kept, err := f.records.Append(dst, batch, record.FilterOptions{
		Choose: f, DeleteHorizon: record.NoTimestamp,
		RetainEmpty: known && last.LastDataOffset == batch.LastOffset() || batch.NextOffset() == f.remoteEnd,
	})
	f.removed += int64(batch.Count() - kept.Records)
	if breakage.EraseWholeBatch && !kept.Unchanged && kept.Records > 0 {
		out = dst
	}
	return out, cmp.Or(f.err, asDamage(batch, err))
}

// See implements record.Chooser.
func (f *filter) See(at int, r *record.Record) {
	f.keep[at] = !f.erases(f.batch, r)
}

// Choose implements record.Chooser.
func (f *filter) Choose(keep []bool) {
	f.heavy.Yield()
	copy(keep, f.keep[:])
}

// Command implements rewrite.Filter.
func (f *filter) Command(replace command.ReplaceRange) command.Command {
	return command.ReplaceErased{ID: f.erasure, Records: f.removed, Replace: replace}
}

// coveredEnd returns the exclusive end offset of the records in log that the erasure covers.
func coveredEnd(log *storage.Log, covered image.ErasedPartition) int64 {
	history, end := log.EpochsAndEnd()
	return history.Clamp(covered.Epoch, min(covered.End, end))
}
