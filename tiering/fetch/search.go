package fetch

import (
	"context"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

// searchOf returns a search of a remote segment from an offset on, which opens the object only if it must. The caller
// must close the batches.
func (r *Reader) searchOf(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, from int64,
	markers bool,
) (record.Search, *objectBatches) {
	batches := &objectBatches{ctx: ctx, reader: r, in: segmentOf(tree, entry), markers: markers}
	search := record.Search{
		Batches: batches, From: max(from, entry.BaseOffset), UpTo: entry.EndOffset, Lookup: &r.lookup,
		Scanned: &record.Scanned{}, Markers: markers,
	}
	if !markers {
		search.Scanned = tree.Scanned(entry)
	}
	return search, batches
}

// objectBatches implements record.Batches for a remote segment.
type objectBatches struct {
	ctx     context.Context
	reader  *Reader
	in      remoteSegment
	markers bool

	object  *object // nil before the first SkipTo
	end     func()
	current record.Place
	next    int64 // the position of the next batch
}

func (b *objectBatches) close() {
	if b.object != nil {
		b.end()
	}
}

// SkipTo implements record.Batches.
func (b *objectBatches) SkipTo(timestamp, from int64) (skipped int64, err error) {
	if b.object == nil {
		if err := b.ctx.Err(); err != nil { // a download would outlive the request
			return 0, err
		}
		b.object, b.end = b.reader.lookInto(b.ctx, b.in)
		if err := b.object.open(b.ctx); err != nil {
			return 0, err
		}
	}
	tail := b.object.tail
	b.next, skipped = tail.SkipTo(timestamp, from, b.markers)
	return skipped, nil
}

// Next implements record.Batches.
func (b *objectBatches) Next() (record.Place, error) {
	if b.next >= b.in.entry.DataBytes {
		return record.Place{}, io.EOF
	}
	at, err := b.object.header(b.ctx, b.next)
	if err != nil {
		return record.Place{}, err
	}
	b.current, b.next = record.PlaceOf(at.header, at.position), at.end()
	return b.current, nil
}

// Load implements record.Batches.
func (b *objectBatches) Load() (record.Batch, error) {
	return b.object.bytes(b.ctx, b.current.Position, b.current.Size)
}

// Confirm implements record.Batches. The download has verified the chunks.
func (b *objectBatches) Confirm() error {
	b.object.close(nil) // release the chunks read so far, so that a long segment is not held in memory all at once
	watchdog.Progress(b.ctx)
	return nil
}

// at adds the leader epoch to a record that the search has found.
func (b *objectBatches) at(match record.TimestampOffset) storage.TimestampOffset {
	return storage.TimestampOffset{
		Offset: match.Offset, Timestamp: match.Timestamp, Epoch: b.object.tail.LeaderEpochs.At(match.Offset),
	}
}
