package compaction

import (
	"context"
	"math"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
)

// writing is the state of the rewrite phase of a pass.
type writing struct {
	transactions *transactions
	producers    map[int64]storage.LastRecord
	horizon      int64 // delete horizon for tombstones and markers that have none yet
	left         storage.Leftovers
	sink         Sink
	changed      bool  // true if the rewrite of the current segment group differs from its input
	withoutKey   int64 // records without a key removed from the current segment group

	// State of the current batch.
	baseOffset int64
	// True if the batch's tombstones are removed: its delete horizon has passed, and all other copies of the log are
	// cleaned past it.
	tombstonesGo bool
	leaves       leaving
}

// leaving describes what a later pass must remove from a batch.
type leaving int

const (
	leavesNothing leaving = iota
	leavesSome            // tombstones, or a marker whose transaction has no records left
	// An abort marker whose transaction's records this pass removes; the next pass sets its delete horizon.
	leavesMarker
)

// rewrite rewrites all segments that start below p.mapped, in groups. Each group is committed before the next starts,
// so a pass needs disk space for only one extra segment. Older groups come first, so a tombstone is never removed
// before the records that it deletes.
func (p *pass) rewrite(ctx context.Context) error {
	groups := group(p.state.Segments[:len(p.state.Segments)-1], p.state.Settings, p.mapped)
	last := groups[len(groups)-1]
	start, end := groups[0][0].BaseOffset, last[len(last)-1].EndOffset
	aborted, err := p.log.AbortedTransactions(start, end)
	if err != nil {
		return err
	}
	p.writing = writing{
		transactions: newTransactions(aborted, start),
		producers:    p.log.LastRecordsOfProducers(),
		horizon:      later(p.opts.Now, p.state.Settings.DeleteRetentionMs),
		left:         storage.Leftovers{FirstDue: math.MaxInt64, LastDue: math.MaxInt64, Held: math.MaxInt64},
	}
	p.writing.transactions.partial = p.state.Partial
	defer p.readAhead(end)()
	for _, segments := range groups {
		if err := p.rewriteGroup(ctx, segments); err != nil {
			return err
		}
		p.progress()
	}
	return nil
}

// later returns now+ms, saturating at math.MaxInt64.
func later(now, ms int64) int64 {
	if ms > math.MaxInt64-now {
		return math.MaxInt64
	}
	return now + ms
}

// rewriteGroup replaces consecutive segments with one compacted segment. A single segment that would not change is left
// in place.
func (p *pass) rewriteGroup(ctx context.Context, segments []Segment) error {
	sink, err := p.log.Replace(segments[0].BaseOffset, segments[len(segments)-1].EndOffset)
	if err != nil {
		return err
	}
	defer sink.Abort()
	p.writing.sink, p.writing.changed, p.writing.withoutKey, p.out = sink, len(segments) > 1, 0, p.out[:0]
	for _, s := range segments {
		if err := p.eachBatch(ctx, s, func(b record.Batch) error { return p.filterBatch(ctx, b) }); err != nil {
			return err
		}
	}
	if err := p.flush(ctx); err != nil || !p.writing.changed {
		return err
	}
	if err := sink.Commit(); err != nil {
		return err
	}
	p.stats.GroupsWritten++
	p.stats.WithoutKey += p.writing.withoutKey
	return nil
}

// filterBatch appends the surviving records of b to the output buffer, and flushes the buffer when it is full.
func (p *pass) filterBatch(ctx context.Context, b record.Batch) error {
	opts, err := p.filterOptions(b)
	if err != nil {
		return err
	}
	retryEnd, retriable := p.retriableUntil(b)
	retriable = retriable && !opts.RetainEmpty
	opts.RetainEmpty = opts.RetainEmpty || retriable
	before := len(p.out)
	out, filtered, err := p.filter.Append(p.out, b, opts)
	if err != nil {
		return err
	}
	p.out = out
	if filtered.Records > 0 {
		p.noteLeft(record.Batch(out[before:]))
	} else if retriable {
		p.writing.noteDue(retryEnd)
	}
	p.stats.BytesRead += int64(len(b))
	p.stats.RecordsRead += int64(b.Count())
	p.stats.BytesWritten += int64(len(out) - before)
	p.stats.RecordsKept += int64(filtered.Records)
	p.writing.changed = p.writing.changed || !filtered.Unchanged
	if len(p.out) < writeBytes {
		return nil
	}
	return p.flush(ctx)
}

// noteLeft records when a later pass can remove the tombstones or marker kept in a batch.
func (p *pass) noteLeft(b record.Batch) {
	w := &p.writing
	due := w.horizon
	if w.leaves == leavesSome && b.HasDeleteHorizon() {
		due = b.BaseTimestamp()
	}
	switch {
	case w.leaves == leavesNothing || b.NextOffset() > p.mapped: // the next pass reads dirty batches anyway
	case b.NextOffset() > p.state.CleanedElsewhere:
		w.left.Held = min(w.left.Held, b.NextOffset())
	case due == math.MaxInt64: // the delete horizon is infinite, so no pass will remove it
	default:
		w.noteDue(due)
	}
}

// noteDue records that a later pass can remove a tombstone, marker or empty batch at time due, by extending the range
// from w.left.FirstDue to w.left.LastDue.
func (w *writing) noteDue(due int64) {
	if w.left.FirstDue == math.MaxInt64 {
		w.left.FirstDue, w.left.LastDue = due, due
		return
	}
	w.left.FirstDue, w.left.LastDue = min(w.left.FirstDue, due), max(w.left.LastDue, due)
}

// retryWindowMs is how long after a producer's last append its recent batches are kept, if only as empty headers, so
// that retries are recognized. It covers the default delivery timeouts of the Java client and of librdkafka. It is kept
// short, because some consumers get stuck at an empty batch.
const retryWindowMs = 5 * 60 * 1000

// retriableUntil reports whether b's header must be kept because its producer may still retry it, and until when. A
// replica that builds its producer state from this log would otherwise reject the retry as out of order, and the
// producer would resend all later batches. It returns false for an unreplicated log, and for a transactional batch,
// which is cleaned only after its marker has ended all retries.
func (p *pass) retriableUntil(b record.Batch) (until int64, retriable bool) {
	if !p.state.Replicated || !b.HasProducerID() || b.IsTransactional() {
		return 0, false
	}
	last, known := p.writing.producers[b.ProducerID()]
	until = last.AppendedAt + retryWindowMs
	return until, known && last.LastDataOffset >= 0 && b.BaseOffset() >= last.FirstDataOffset && p.opts.Now < until
}

// filterOptions returns the filter options for a batch. A marker whose transaction has no records left stays for
// delete.retention.ms, so that a consumer that has read those records also sees it. For markers and tombstones, that
// period starts only when every copy of the log is cleaned past them, because a consumer may switch between copies.
func (p *pass) filterOptions(b record.Batch) (record.FilterOptions, error) {
	w := &p.writing
	w.leaves = leavesNothing
	cleanedElsewhere := b.NextOffset() <= p.state.CleanedElsewhere
	horizonCame := b.HasDeleteHorizon() && b.BaseTimestamp() <= p.opts.Now && cleanedElsewhere
	opts := record.FilterOptions{
		DeleteHorizon: w.horizon,
		Level:         p.state.Settings.level(b.Codec()),
		RetainEmpty:   b.NextOffset() == p.stats.TargetOffset || p.isLastOfProducer(b),
	}
	if !cleanedElsewhere {
		opts.DeleteHorizon = record.NoTimestamp
	}
	if !b.IsControl() {
		if !w.transactions.data(b) {
			w.baseOffset, w.tombstonesGo = b.BaseOffset(), horizonCame
			opts.Choose = p
		}
		return opts, nil
	}
	marker, err := w.transactions.control(b)
	if err != nil {
		return opts, err
	}
	if marker.aborted != nil {
		w.sink.KeepAborted(*marker.aborted)
		last, known := w.producers[b.ProducerID()]
		if !known || last.LastDataOffset < marker.aborted.FirstOffset || last.LastDataOffset > b.BaseOffset() {
			// The marker becomes removable unless its transaction holds the producer's last batch. That batch stays as an empty
			// header, so the marker must stay too.
			w.leaves = leavesMarker
		}
	}
	if !marker.idle || !horizonCame {
		opts.Choose, opts.NeedsHorizon = record.All{}, marker.idle
	}
	if marker.idle {
		w.leaves = leavesSome
	}
	return opts, nil
}

// isLastOfProducer reports whether b is a known producer's last data batch or, for a producer without data, a marker
// with its current epoch. The header of such a batch is kept, so that the producer state can be rebuilt from the log.
func (p *pass) isLastOfProducer(b record.Batch) bool {
	if !b.HasProducerID() {
		return false
	}
	last, ok := p.writing.producers[b.ProducerID()]
	if !ok || breakage.CompactionForgetsProducer {
		return false
	}
	if last.LastDataOffset >= 0 {
		return b.LastOffset() == last.LastDataOffset
	}
	return b.IsControl() && b.ProducerEpoch() == last.Epoch
}

// See implements record.Chooser.
func (p *pass) See(at int, r *record.Record) {
	shown := &p.shown[at]
	*shown = shownRecord{
		offset: p.writing.baseOffset + int64(r.OffsetDelta), hasKey: r.Key != nil, tombstone: r.Value == nil,
	}
	if shown.hasKey {
		p.hashes[at] = p.keys.hash(r.Key)
	}
}

// Choose implements record.Chooser. It keeps all records beyond the mapped range, and otherwise the latest record of
// each key. A tombstone is kept only until its delete horizon.
func (p *pass) Choose(keep []bool) {
	p.opts.Heavy.Yield()
	p.keys.touch(p.hashes[:len(keep)]) // records without a key have stale hashes, which is harmless
	for i := range keep {
		switch shown := &p.shown[i]; {
		case shown.offset >= p.mapped:
			keep[i] = true
		case !shown.hasKey:
			p.writing.withoutKey++
		case shown.tombstone && p.writing.tombstonesGo:
		default:
			keep[i] = p.keys.last(p.hashes[i]) <= shown.offset
			if keep[i] && shown.tombstone {
				p.writing.leaves = leavesSome
			}
		}
	}
}

func (p *pass) flush(ctx context.Context) error {
	if len(p.out) == 0 {
		return nil
	}
	if err := p.writing.sink.Append(p.out); err != nil {
		return err
	}
	bytes := len(p.out)
	p.out = p.out[:0]
	return p.throttle(ctx, bytes)
}
