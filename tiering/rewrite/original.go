package rewrite

import (
	"context"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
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
// has a corrupt chunk among those records, it uploads only the later ones or, if there are none, the earlier ones. The
// placeholder then stays for the others, and whole is false.
func (l *Log) Recover(ctx context.Context, original Stored, repair Repair) (whole bool, err error) {
	if original.tail, err = l.readTail(ctx, original); err != nil {
		return false, err
	}
	if found := original.tail.Key(); found != original.Key {
		return false, fmt.Errorf("it has the content of %s", found)
	}
	repair.Keep = true
	for _, aborted := range original.tail.AbortedTransactions {
		repair.Aborted = append(repair.Aborted, storage.AbortedTransaction(aborted))
	}
	if whole, err = l.recoverEnd(ctx, original, repair); segment.IsCorrupt(err) {
		return l.recoverStart(ctx, original, repair)
	}
	return whole, err
}

func (l *Log) recoverEnd(ctx context.Context, original Stored, repair Repair) (whole bool, err error) {
	position, from, err := l.intactEnd(ctx, original, repair.From, repair.Old.Summary().EndOffset)
	if err != nil {
		return false, err
	}
	source, err := l.sourceAt(ctx, original, position, aheadBytes)
	if err != nil {
		return false, err
	}
	defer source.Close()
	whole = from == repair.From
	repair.From, repair.Replica = from, &originalReader{source: source, tail: original.tail}
	return whole, l.Reupload(ctx, repair)
}

// recoverStart uploads the batches before the first corrupt chunk. It fails if there are none.
func (l *Log) recoverStart(ctx context.Context, original Stored, repair Repair) (whole bool, err error) {
	position, end := original.tail.Position(repair.From), repair.Old.Summary().EndOffset
	scan, err := l.chunksAt(ctx, original, position)
	for err == nil && repair.to < end {
		var batch record.Batch
		if batch, err = scan.nextBatch(); err == io.EOF {
			repair.to, err = end, nil
		} else if err == nil {
			repair.to = min(batch.NextOffset(), end)
		}
	}
	if err != nil && (!segment.IsCorrupt(err) || repair.to <= repair.From) {
		return false, err
	}
	source, err := l.chunksAt(ctx, original, position)
	if err != nil {
		return false, err
	}
	repair.Replica = &originalReader{source: source, tail: original.tail}
	return repair.to == end, l.Reupload(ctx, repair)
}

// chunksAt is like sourceAt, but reads one chunk at a time, so that only batches in a corrupt chunk fail. The Source
// need not be closed.
func (l *Log) chunksAt(ctx context.Context, object Stored, position int64) (*Source, error) {
	unit := object.tail.ChunkBytes
	s := &Source{tail: object.tail, end: position / unit * unit}
	s.fetch = func() (block, error) {
		defer watchdog.Progress(ctx)
		return l.readPart(ctx, part{&object, s.end, min(unit, object.tail.DataBytes-s.end)}, nil)
	}
	return s, s.join(int(position % unit))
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
