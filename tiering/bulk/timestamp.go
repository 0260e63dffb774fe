package bulk

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// OffsetForTimestamp finds the first record of a partition whose timestamp, in Unix milliseconds, is at or after the
// given one, as ListOffsets does. If there is none, it returns the partition's end offset in the snapshot. Markers
// and aborted records count only if the reader's options include them.
func (r *Reader) OffsetForTimestamp(ctx context.Context, partition int32, timestamp int64) (int64, error) {
	tree, err := r.manifests.Get(ctx, kafka.TopicIDPartition{ID: r.snapshot.TopicID, Partition: partition})
	if err != nil {
		return 0, fmt.Errorf("look up timestamp %d in partition %d: %w", timestamp, partition, err)
	}
	for from, find := tree.Start, tree.FindTimestamp; from < tree.End; {
		entry, may, err := find(ctx, timestamp, from)
		if err != nil {
			return 0, fmt.Errorf("look up timestamp %d in partition %d: %w", timestamp, partition, err)
		}
		if !may {
			break
		}
		wanted := Range{Partition: partition, From: max(from, entry.BaseOffset), To: min(entry.EndOffset, tree.End)}
		if wanted.From >= wanted.To {
			break
		}
		match, found, err := r.searchOf(ctx, tree, entry, wanted).First(timestamp)
		if corrupt := new(*record.CorruptError); errors.As(err, corrupt) && !segment.IsCorrupt(err) {
			err = &segment.CorruptError{Err: err}
		}
		if err != nil {
			return 0, classifyError(place{partition, wanted.From, tree.Key(entry).String()}, err)
		}
		if found {
			return match.Offset, nil
		}
		if !r.controlBatches && entry.MaxTimestampOffset >= from { // the match was a marker, or aborted
			find = tree.FindRecordTimestamp
		}
		from = entry.EndOffset
	}
	return tree.End, nil
}

// searchOf returns a search of the wanted part of a segment.
func (r *Reader) searchOf(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, wanted Range,
) record.Search {
	all := *r
	all.controlBatches = true // the search must see the markers that mislead the time index
	search := record.Search{
		From: wanted.From, UpTo: wanted.To, Lookup: &record.Lookup{}, Scanned: &record.Scanned{}, Markers: r.controlBatches,
		Batches: &splitBatches{ctx: ctx, reader: &all, markers: r.controlBatches, split: Split{
			Partition: wanted.Partition, Entry: entry, Key: tree.Key(entry).String(), From: wanted.From, To: wanted.To,
		}},
	}
	if !r.controlBatches && !r.readCommitted {
		search.Scanned = tree.Scanned(entry)
	}
	return search
}

// searchChunks is the most chunks that a search reads at a time. It starts with one.
const searchChunks = 4

// splitBatches implements record.Batches for a remote segment.
type splitBatches struct {
	ctx     context.Context
	reader  *Reader
	markers bool

	split    Split // the last one read
	memory   buffer
	batches  []record.Batch // those of the split that Next has not returned yet
	current  record.Batch
	position int64 // of the next batch; too low after a batch that the reader has filtered out
}

// SkipTo implements record.Batches.
func (b *splitBatches) SkipTo(timestamp, from int64) (skipped int64, err error) {
	if b.split.tail, err = b.reader.readTail(b.ctx, b.split.Key, b.split.Entry); err != nil {
		return 0, err
	}
	b.split.Position, skipped = b.split.tail.SkipTo(timestamp, from, b.markers)
	b.split.Size, b.batches = 0, nil
	return skipped, nil
}

// Next implements record.Batches.
func (b *splitBatches) Next() (record.Place, error) {
	for split, tail := &b.split, b.split.tail; len(b.batches) == 0; {
		if split.Position += split.Size; split.Position >= tail.DataBytes {
			return record.Place{}, io.EOF
		}
		size := min(max(2*split.Size, tail.ChunkBytes), searchChunks*tail.ChunkBytes)
		split.Size = tail.Cut(split.Position+size).Position - split.Position
		chunk, err := b.reader.readSplit(b.ctx, *split, &b.memory)
		if err != nil {
			return record.Place{}, err
		}
		b.batches, b.position = chunk.Batches, split.Position
	}
	b.current, b.batches = b.batches[0], b.batches[1:]
	place := record.PlaceOf(b.current, b.position)
	b.position += place.Size
	return place, nil
}

// Load implements record.Batches.
func (b *splitBatches) Load() (record.Batch, error) { return b.current, nil }

// Confirm implements record.Batches. Reading a split verifies it.
func (b *splitBatches) Confirm() error { return nil }
