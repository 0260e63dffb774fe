package rewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Original returns the object of a damaged segment or, for a placeholder, the damaged object that it keeps in the
// bucket. The error is objectstore.ErrNotFound if a placeholder's is missing.
func (l *Log) Original(ctx context.Context, entry command.SegmentEntry) (*Stored, error) {
	if !entry.Summary().IsPlaceholder() {
		return &Stored{Key: l.keyOf(entry), Bytes: entry.ObjectBytes}, nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key, size, err := manifest.FindOriginal(ctx, l.options.Bucket, l.keyOf(entry))
	if err != nil || size < 0 {
		return nil, cmp.Or(err, objectstore.ErrNotFound)
	}
	return &Stored{Key: key, Bytes: size}, nil
}

// intactRun is a range of offsets whose batches are intact in an original. A scan for them starts at position.
type intactRun struct{ position, from, end int64 }

// copyOriginal uploads the original's intact records at both ends of the offsets [from, end). It is no error that there
// are none if a replica has supplied the later offsets.
func (r *reupload) copyOriginal(ctx context.Context, from, end int64) error {
	l, original := r.log, *r.Original
	runs, err := l.intactEnds(ctx, &original, from, end)
	if errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil ||
		len(runs) == 0 && r.Replica == nil {
		return cmp.Or(err, ctx.Err())
	}
	for _, run := range runs {
		source, err := l.chunksAt(ctx, original, run.position)
		if err != nil {
			return err
		}
		reader := &originalReader{source: source, tail: original.tail}
		p := portion{base: run.from, from: run.from, end: run.end, replica: reader}
		if run.from == from {
			p.base = r.old.BaseOffset
		}
		for _, aborted := range original.tail.AbortedTransactions {
			p.aborted = append(p.aborted, storage.AbortedTransaction(aborted))
		}
		if err := r.upload(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// intactEnds reads an original's tail, and returns the runs in [from, end) before its first corrupt chunk and after its
// last one. An intact range is a single run. If no run reaches end, the error says why.
func (l *Log) intactEnds(ctx context.Context, original *Stored, from, end int64) (runs []intactRun, err error) {
	if original.tail, err = l.readTail(ctx, *original); err != nil {
		return nil, err
	}
	if found := original.tail.Key(); found != original.Key {
		return nil, fmt.Errorf("it has the content of %s", found)
	}
	first := original.tail.Position(from)
	for position := first; ; {
		run, next, err := l.scanRun(ctx, *original, position, end)
		if position == first || run.from < from {
			run.from = from
		}
		if run.from < run.end && (run.from == from || run.end == end) {
			runs = append(runs, run)
		}
		if !segment.IsCorrupt(err) || next.From >= end {
			return runs, err
		}
		position = next.Position
	}
}

// scanRun reads batches from a position up to the offset end. If a chunk is corrupt, it returns the run before it, and
// the next batch boundary after it.
func (l *Log) scanRun(ctx context.Context, original Stored, position, end int64) (intactRun, segment.Cut, error) {
	run := intactRun{position: position, from: end}
	scan, err := l.chunksAt(ctx, original, position)
	for err == nil && run.end < end {
		var batch record.Batch
		if batch, err = scan.nextBatch(); err == io.EOF {
			run.end, err = end, nil
		} else if err == nil {
			run.from, run.end = min(run.from, batch.BaseOffset()), min(batch.NextOffset(), end)
		}
	}
	return run, original.tail.Cut(scan.end + original.tail.ChunkBytes), err
}

// chunksAt is like sourceAt, but reads one chunk at a time, so that only batches in a corrupt chunk fail. It returns
// the Source even with an error. The Source need not be closed.
func (l *Log) chunksAt(ctx context.Context, object Stored, position int64) (*Source, error) {
	unit := object.tail.ChunkBytes
	s := &Source{tail: object.tail, end: position / unit * unit}
	s.fetch = func() (block, error) {
		defer watchdog.Progress(ctx)
		return l.readPart(ctx, part{&object, s.end, min(unit, object.tail.DataBytes-s.end)}, nil)
	}
	return s, s.join(int(position % unit))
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
