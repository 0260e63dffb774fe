package rewrite

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// downloadStep is how many bytes a download collects for one write.
const downloadStep = 1 << 20

// Download copies the remote records that precede a local log into it, one segment at a time and newest first, so that
// the local log never has a gap. It fails with storage.ErrSegmentsChanged once wanted returns false, and at lost
// offsets, which readers of a local log would skip silently. See outcomes for compacted.
func (l *Log) Download(ctx context.Context, local *storage.Log, compacted bool, wanted func() bool) error {
	for end := local.LocalLogStartOffset(); end > max(l.start, local.LogStartOffset()); {
		entries, err := l.segmentsIn(end-1, end)
		if err == nil && len(entries) == 0 {
			err = fmt.Errorf("no remote segment has offset %d", end-1)
		}
		if err == nil {
			err = l.download(ctx, local, entries[0], end, compacted, wanted)
		}
		if err != nil {
			return fmt.Errorf("download the records below offset %d: %w", end, l.confirmMissing(err))
		}
		end = local.LocalLogStartOffset()
	}
	return nil
}

// download prepends to the local log the batches of one remote segment below end.
func (l *Log) download(ctx context.Context, local *storage.Log, entry command.SegmentEntry, end int64,
	compacted bool, wanted func() bool,
) (err error) {
	object, base := l.stored(entry), max(entry.BaseOffset, l.start)
	if object.tail, err = l.tail(ctx, entry); err != nil {
		return err
	}
	if lost, found := object.tail.FirstLost(base, end); found {
		return &segment.LostError{Lost: lost}
	}
	settled, err := outcomesOf(local, object.tail.Aborted(base, end), end, compacted)
	if err != nil {
		return err
	}
	source := l.source(ctx, object, reading{aheadBytes: aheadBytes})
	source.log = l
	defer source.Close()
	batch, err := source.Next()
	for err == nil && batch.NextOffset() <= base {
		batch, err = source.Next()
	}
	if err == nil {
		base = min(base, batch.BaseOffset())
	}
	into, prependErr := local.Prepend(base, end)
	if prependErr != nil {
		return prependErr
	}
	defer into.Abort()
	var pending []byte
	for ; err == nil && batch.BaseOffset() < end; batch, err = source.Next() {
		if pending = settled.append(pending, batch); len(pending) < downloadStep {
			continue
		}
		if err := into.Append(pending); err != nil {
			return err
		}
		pending = pending[:0]
		if !wanted() {
			return storage.ErrSegmentsChanged
		}
	}
	if err != nil && err != io.EOF {
		return err
	}
	if err := into.Append(pending); err != nil {
		return err
	}
	keepAborted(into, object.tail, base, end)
	// If tiered storage was enabled meanwhile, an erasure may have replaced the object.
	if listed, err := l.find(entry.BaseOffset); err != nil || listed != entry {
		return cmp.Or(err, storage.ErrSegmentsChanged)
	}
	return into.CommitIf(wanted)
}

// keepAborted indexes the aborted transactions whose markers are in [base, end).
func keepAborted(into *storage.Rewrite, tail *segment.Tail, base, end int64) {
	all := tail.Aborted(base, end)
	slices.SortFunc(all, func(a, b segment.AbortedTransaction) int { return cmp.Compare(a.LastOffset, b.LastOffset) })
	for _, aborted := range all {
		if aborted.LastOffset < end {
			into.KeepAborted(storage.AbortedTransaction(aborted))
		}
	}
}
