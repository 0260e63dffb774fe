package fetch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// read finds the batches for a request. If a segment has no batch at or after the offset, it continues with the next
// segment, and finally with the local log, so that a consumer always makes progress.
func (r *Reader) read(
	ctx context.Context, v *visit, tp kafka.TopicIDPartition, req storage.RemoteReadRequest,
) (result storage.RemoteReadResult, err error) {
	offset := req.Offset
	err = r.withTree(ctx, tp, func(tree *manifest.Tree) error {
		for {
			if offset >= req.UpTo {
				result = nothing(req)
				return nil
			}
			entry, err := v.find(ctx, tree, offset)
			if errors.Is(err, errPastEnd) && offset > req.Offset {
				result, err = r.readLocal(tp, req, offset)
				return err
			}
			if err != nil {
				return err
			}
			if beyond := v.from.entry; beyond.BaseOffset >= entry.EndOffset { // an earlier read skipped an offset gap
				if listed, err := v.find(ctx, tree, beyond.BaseOffset); err == nil && listed.UploadID == beyond.UploadID {
					offset = beyond.BaseOffset
					continue
				}
			}
			result, err = r.readSegment(ctx, v, segmentAt{tree, entry}, offset, req)
			if !errors.Is(err, errHole) {
				return err
			}
			offset = entry.EndOffset
		}
	})
	return result, err
}

// find returns the remote segment that covers offset. If it must wait for a manifest object, it first releases the
// read's reserved space in the fetch response.
func (v *visit) find(ctx context.Context, tree *manifest.Tree, offset int64) (command.SegmentEntry, error) {
	if v.hasRoom {
		if entry, err := find(withoutWaiting(ctx), tree, offset); !errors.Is(err, context.Canceled) {
			return entry, err
		}
		v.willWait()
	}
	return find(ctx, tree, offset)
}

func nothing(req storage.RemoteReadRequest) storage.RemoteReadResult {
	return storage.RemoteReadResult{FirstOffset: req.Offset, NextOffset: req.Offset, Release: func() {}}
}

var (
	// errHole means that the segment covers the offset, but has no batch at or after it.
	errHole = errors.New("no batch at or after the offset")
	// errPastEnd means that the offset is at or beyond the remote end.
	errPastEnd = errors.New("the offset is past the remote end offset")
)

// segmentAt pairs a remote segment with the manifest that lists it.
type segmentAt struct {
	tree  *manifest.Tree
	entry command.SegmentEntry
}

func (r *Reader) readSegment(
	ctx context.Context, v *visit, at segmentAt, offset int64, req storage.RemoteReadRequest,
) (result storage.RemoteReadResult, err error) {
	o := r.newObject(v, segmentOf(at.tree, at.entry))
	var kept *chunk
	defer func() { o.close(kept) }()
	if err := o.open(ctx); err != nil {
		return result, err
	}
	lost, hasLost := o.tail.FirstLost(offset, req.UpTo)
	first, err := o.seek(ctx, o.position(offset), offset)
	if hasLost {
		if errors.Is(err, errHole) || err == nil && first.header.BaseOffset() > lost.BaseOffset {
			err = &segment.LostError{Lost: lost}
		}
		req.UpTo = lost.BaseOffset
	}
	if err != nil {
		return result, err
	}
	if first.header.NextOffset() > req.UpTo || first.size > int64(req.MaxBytes) && !req.AtLeastOne {
		return nothing(req), nil
	}
	last, err := o.extend(ctx, first, req)
	if err != nil {
		return result, err
	}
	parts := []part{{object: o, first: first, last: last}}
	if v.sequential {
		parts = r.join(ctx, at, parts, req)
	}
	defer func() {
		for _, joined := range parts[1:] {
			joined.object.close(nil)
		}
	}()
	r.chunks.found(o, first, sizeOf(parts))
	if result, kept, err = r.buildResponse(ctx, parts); err != nil {
		return result, err
	}
	final := parts[len(parts)-1]
	result.FirstOffset, result.NextOffset = first.header.BaseOffset(), final.last.header.NextOffset()
	for _, transaction := range o.tail.Aborted(offset, result.NextOffset) {
		result.Aborted = append(result.Aborted, storage.AbortedTransaction(transaction))
	}
	next := final.object.after(ctx, final.last)
	if p := r.chunks.delivered(v, int64(result.Size()), next, final.object.chunk(next.position-1)); p.chunkBytes > 0 {
		r.chunks.readOn(v.stream, p.next, windowOf(ctx, at.tree, p))
	}
	return result, nil
}

// position returns the byte position at which to start searching for an offset. It prefers the stream's exact position,
// because the sparse index may point into a chunk that a sequential reader has already passed.
func (o *object) position(offset int64) int64 {
	if o.from.entry.UploadID == o.entry.UploadID {
		return o.from.position
	}
	return o.tail.Position(offset)
}

// after returns the cursor that follows a batch. It ignores an invalid header there, which the next read reports.
func (o *object) after(ctx context.Context, last batchAt) cursor {
	next := extent{o.remoteSegment, last.end(), min(o.tail.DataBytes-last.end(), record.HeaderSize)}
	if next.size > 0 && o.has(next.position, next.size) {
		if batch, err := o.header(ctx, next.position); err == nil {
			next.size = batch.size
		}
	}
	return cursor{offset: last.header.NextOffset(), extent: next}
}

// seek finds the first batch that ends after an offset, starting at position, which must be a batch boundary.
func (o *object) seek(ctx context.Context, position, offset int64) (batchAt, error) {
	for position < o.tail.DataBytes {
		at, err := o.header(ctx, position)
		if err != nil {
			return at, err
		}
		if at.header.NextOffset() > offset {
			at.header = bytes.Clone(at.header) // loading the rest of the batch may release its chunk
			return at, nil
		}
		position = at.end()
	}
	return batchAt{}, fmt.Errorf("offset %d in %s: %w", offset, o.key, errHole)
}

// extend returns the last batch of a response that starts with first. After loading first, it uses only chunks that
// are already loaded. It does not extend a response beyond maxChunkBytes, which bounds the memory that consumers
// hold.
func (o *object) extend(ctx context.Context, first batchAt, req storage.RemoteReadRequest) (batchAt, error) {
	end := min(first.position+min(int64(req.MaxBytes), maxChunkBytes), o.tail.DataBytes)
	last := first
	if err := o.load(ctx, first.position, first.size); err != nil {
		return last, err
	}
	for {
		position := last.end()
		if position >= end || !o.has(position, min(o.tail.DataBytes-position, record.HeaderSize)) {
			return last, nil
		}
		next, err := o.header(ctx, position)
		if err != nil {
			return last, err
		}
		if next.end() > end || next.header.NextOffset() > req.UpTo || !o.has(position, next.size) {
			return last, nil
		}
		last = next
	}
}

// readLocal continues a read in the local log when the remote segments end in an offset gap. The requested offset is
// not local, but the next batch is.
func (r *Reader) readLocal(tp kafka.TopicIDPartition, req storage.RemoteReadRequest, offset int64) (
	storage.RemoteReadResult, error,
) {
	log, err := r.options.Local(tp)
	if err != nil {
		return storage.RemoteReadResult{}, err
	}
	local, err := log.Read(storage.ReadRequest{
		Offset: offset, MaxBytes: min(req.MaxBytes, maxChunkBytes), AtLeastOne: req.AtLeastOne, UpTo: req.UpTo,
		WithAborted: true,
	})
	if err != nil {
		return storage.RemoteReadResult{}, err
	}
	if local.Size == 0 {
		return nothing(req), nil
	}
	if err := r.options.Heavy.Load(local.Region); err != nil {
		local.Region.Release()
		return storage.RemoteReadResult{}, err
	}
	return storage.RemoteReadResult{
		Region: local.Region.Unheld(), Release: local.Region.Release,
		FirstOffset: local.FirstOffset, NextOffset: local.NextOffset, Aborted: local.Aborted,
	}, nil
}

func noEOF(err error) error {
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
