package storage

import (
	"context"
	"io"
	"runtime/debug"

	"github.com/firnlog/firn/broker/record"
)

// search runs a lookup by timestamp on the visible records of one segment below upTo.
func (l *Log) search(ctx context.Context, v *segmentView, upTo int64, markers bool,
	lookUp func(record.Search) (record.TimestampOffset, bool, error),
) (TimestampOffset, bool, error) {
	search := record.Search{
		From: max(l.VisibleLocalStartOffset(), v.segment.baseOffset), UpTo: min(upTo, v.endOffset),
		Lookup: &l.env.lookup, Scanned: &record.Scanned{}, Markers: markers,
	}
	if !markers {
		v.segment.scanned.CompareAndSwap(nil, search.Scanned)
		search.Scanned = v.segment.scanned.Load()
	}
	var found record.TimestampOffset
	var ok bool
	err := v.withIndexes(func() (err error) {
		batches := &segmentBatches{view: v, stopped: ctx.Err}
		defer batches.close()
		search.Batches = batches
		found, ok, err = lookUp(search)
		return err
	})
	if !ok || err != nil {
		return TimestampOffset{}, false, err
	}
	return TimestampOffset{Offset: found.Offset, Timestamp: found.Timestamp, Epoch: v.epochs.At(found.Offset)}, true, nil
}

// segmentBatches implements record.Batches for a local segment. The first SkipTo opens the view.
type segmentBatches struct {
	view    *segmentView
	stopped func() error
	scan    *batchScan // nil until the view is open
	current record.Place
	// The headers in the bytes [checked, read) have been read, and are not yet checked for corruption.
	checked, read int64
}

func (b *segmentBatches) close() {
	if b.scan != nil {
		b.view.segment.env.put(b.scan)
		b.view.release()
	}
}

// SkipTo implements record.Batches.
func (b *segmentBatches) SkipTo(timestamp, from int64) (skipped int64, err error) {
	v := b.view
	if err := b.stopped(); err != nil {
		return 0, err
	}
	if b.scan == nil {
		if err := v.open(); err != nil {
			return 0, err
		}
		b.scan = v.segment.env.scan()
	}
	older, found, err := v.lookupTime(timestamp)
	if err != nil {
		return 0, err
	}
	skipped = record.NoTimestamp
	if found { // all batches up to the index entry's offset are older than timestamp
		from, skipped = max(from, v.segment.baseOffset+int64(older.relative)+1), older.timestamp
	}
	first, err := v.seek(b.scan, from)
	if err == nil { // step back, so that Next returns this batch
		b.scan.position, b.scan.nextOffset = first.position, 0
	}
	b.checked, b.read = b.scan.start, b.scan.position
	return skipped, ignoreEOF(err)
}

// Next implements record.Batches.
func (b *segmentBatches) Next() (record.Place, error) {
	header, position, err := nextInOrder(b.scan)
	if err == nil {
		b.current = record.PlaceOf(header, position)
	}
	if err == nil || err == io.EOF {
		b.read = b.scan.position
	}
	return b.current, err
}

// Load implements record.Batches.
func (b *segmentBatches) Load() (record.Batch, error) {
	if err := b.Confirm(); err != nil {
		return nil, err
	}
	return readBatch(b.view.file, b.current.Position, int(b.current.Size))
}

// Confirm implements record.Batches.
func (b *segmentBatches) Confirm() error {
	if err := b.stopped(); err != nil {
		return err
	}
	err := b.view.checkUntrusted(b.checked, b.read, checkMode{})
	b.checked = b.read
	return err
}

func (v *segmentView) lookupTime(timestamp int64) (entry timeEntry, found bool, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	entry, found = findTime(v.times, timestamp)
	return entry, found, nil
}
