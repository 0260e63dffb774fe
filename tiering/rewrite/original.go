package rewrite

import (
	"context"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Original returns the damaged object that a placeholder keeps in the bucket. The error is objectstore.ErrNotFound if
// it is missing.
func (l *Log) Original(ctx context.Context, placeholder command.Item) (Stored, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key, size, err := manifest.FindOriginal(ctx, l.options.Bucket, l.keyOf(placeholder))
	if err == nil && size < 0 {
		err = objectstore.ErrNotFound
	}
	return Stored{Key: key, Bytes: size}, err
}

// Recover is like Reupload for a placeholder, but takes the records and aborted transactions from its original. If that
// has a corrupt chunk among those records, it uploads only the later ones, and the placeholder stays for the others. It
// returns the first uploaded offset.
func (l *Log) Recover(ctx context.Context, original Stored, repair Repair) (from int64, err error) {
	if original.tail, err = l.readTail(ctx, original); err != nil {
		return 0, err
	}
	if found := original.tail.Key(); found != original.Key {
		return 0, fmt.Errorf("it has the content of %s", found)
	}
	position, from, err := l.intactEnd(ctx, original, repair.From, repair.Old.Summary().EndOffset)
	if err != nil {
		return 0, err
	}
	source, err := l.sourceAt(ctx, original, position, aheadBytes)
	if err != nil {
		return 0, err
	}
	defer source.Close()
	repair.From, repair.Keep, repair.Replica = from, true, &originalReader{source: source, tail: original.tail}
	for _, aborted := range original.tail.AbortedTransactions {
		repair.Aborted = append(repair.Aborted, storage.AbortedTransaction(aborted))
	}
	return from, l.Reupload(ctx, repair)
}

// intactEnd returns the position and the offset from which an object's records in [from, end) are intact. It fails if
// the last ones are not. It reads backwards, so that an attempt costs little once only a corrupt end remains.
func (l *Log) intactEnd(ctx context.Context, object Stored, from, end int64) (position, offset int64, _ error) {
	tail := object.tail
	first, unit := tail.Position(from), tail.ChunkBytes
	for at := tail.Position(end-1) / unit * unit; at+unit > first && at >= 0; at -= unit {
		_, damage := l.readPart(ctx, part{&object, at, min(unit, tail.DataBytes-at)}, nil)
		if watchdog.Progress(ctx); damage == nil {
			continue
		}
		cut := tail.Cut(at + unit)
		if !segment.IsCorrupt(damage) || cut.Below >= end {
			return 0, 0, damage
		}
		source, err := l.sourceAt(ctx, object, cut.Position, ScanBytes)
		if err != nil {
			return 0, 0, err
		}
		batch, err := source.nextBatch()
		if err == nil {
			offset = max(from, batch.BaseOffset())
		}
		source.Close()
		return cut.Position, offset, err
	}
	return first, from, nil
}

// originalReader implements Replica for an object, which it reads once and in order.
type originalReader struct {
	source  *Source
	tail    *segment.Tail
	next    int64 // the offset after the last batch that was read
	batches []byte
}

// Read implements Replica.
func (o *originalReader) Read(_ context.Context, from, to int64) ([]byte, error) {
	if from < o.next && o.next < to {
		return nil, fmt.Errorf("offset %d is too far from its base offset", from)
	}
	for o.batches = o.batches[:0]; o.next < to && len(o.batches) < filterBytes; {
		batch, err := o.source.nextBatch()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		if o.next = batch.NextOffset(); o.next > from && batch.BaseOffset() < to {
			o.batches = append(o.batches, batch...)
		}
	}
	return o.batches, nil
}

// StateAt implements Replica. The producer state at that offset is unknown. Only the newest segment needs it.
func (o *originalReader) StateAt(_ context.Context, offset int64) (*segment.Tail, error) {
	history := o.tail.LeaderEpochs
	return &segment.Tail{LeaderEpochs: history.Through(history.At(offset - 1)), CompactedEnd: o.tail.CompactedEnd}, nil
}
