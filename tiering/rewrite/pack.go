package rewrite

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// ErrNoGain is returned by Pack if none of the chunks that it tries shrinks by at least 10%, or if packing is not
// enabled for the topic.
var ErrNoGain = errors.New("packing does not make the object smaller")

// packSamples is the maximum number of chunks that Pack test-compresses, so that it need not download all of an
// incompressible object.
const packSamples = 4

// Pack replaces an object with its packed form, or a packed one with its form in columns, and returns the new entry.
// Its reads are limited by rate. If the object is no longer part of the log, the error is storage.ErrSegmentsChanged.
func (l *Log) Pack(ctx context.Context, old command.SegmentEntry, rate *limit.Bytes) (command.SegmentEntry, error) {
	s, err := l.replace([]command.SegmentEntry{old}, old.BaseOffset, old.EndOffset)
	if err != nil {
		return old, err
	}
	defer s.Abort()
	s.onlyPacked, s.copies = true, true
	if err := s.copyObject(ctx, old, rate); err != nil {
		return old, asDamage(old.BaseOffset, l.confirmMissing(fmt.Errorf("read %s: %w", l.key(old), err)))
	}
	if err := s.commit(ctx); err != nil {
		return old, err
	}
	return s.entry, nil
}

// copyObject fills an empty sink with the data, the indexes and the aborted transactions of an object.
func (s *Sink) copyObject(ctx context.Context, old command.SegmentEntry, rate *limit.Bytes) (err error) {
	l, object := s.log, s.log.stored(old)
	if !object.isSmall() {
		if object.tail, err = l.tail(ctx, old); err != nil {
			return err
		}
		err = l.sample(ctx, object.tail, func(position, size int64) ([]byte, error) {
			chunk, err := l.readPart(ctx, part{&object, position, size}, rate)
			return chunk.data, err
		})
		if err != nil {
			return err
		}
	}
	for b, err := range l.blocks(ctx, limit.Each([]Stored{object}), reading{aheadBytes: aheadBytes, rate: rate}) {
		if err == nil && object.isSmall() {
			err = l.sample(ctx, b.tail, func(position, size int64) ([]byte, error) {
				return b.data[position:][:size], nil
			})
		}
		if err == nil {
			err = s.write(b.data)
		}
		if err != nil {
			return err
		}
		l.lastTail = b.tail
	}
	tail := l.lastTail
	s.indexBase, s.index.Offsets, s.index.Times = tail.IndexBaseOffset, tail.OffsetIndex, tail.TimeIndex
	if !breakage.PackForgetsAborted {
		s.aborted = tail.AbortedTransactions
	}
	return nil
}

// sample returns ErrNoGain if none of up to packSamples evenly spaced chunks would shrink. It stops at the first chunk
// that would.
func (l *Log) sample(ctx context.Context, tail *segment.Tail, read func(position, size int64) ([]byte, error)) error {
	if tail.Unfinished {
		return nil // its last chunks may be between the samples
	}
	chunks, columns := int64(len(tail.Checksums)), l.options.Packer.InColumns(l.tp.ID)
	samples := min(chunks, packSamples)
	for i := range samples {
		position := i * chunks / samples * tail.ChunkBytes
		chunk, err := read(position, min(tail.ChunkBytes, tail.DataBytes-position))
		if err != nil {
			return err
		}
		if stored, err := l.codec.StoredSize(ctx, chunk, columns); err != nil || int64(stored) < tail.StoredSizeAt(position) {
			return err
		}
	}
	return ErrNoGain
}
