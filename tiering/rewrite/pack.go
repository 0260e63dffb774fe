package rewrite

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// ErrNoGain is returned by Pack for an object that packing does not make smaller.
var ErrNoGain = errors.New("packing does not make the object smaller")

// packSamples is how many chunks of a large object are tested before all of it is downloaded.
const packSamples = 4

// Pack replaces a plain object with its packed form, and returns the new entry. Its reads are limited by rate. If the
// object is no longer part of the log, the error is storage.ErrSegmentsChanged.
func (l *Log) Pack(ctx context.Context, old command.SegmentEntry, rate *limit.Bytes) (command.SegmentEntry, error) {
	s, err := l.replace([]command.SegmentEntry{old}, old.BaseOffset, old.EndOffset)
	if err != nil {
		return old, err
	}
	defer s.Abort()
	s.onlyPacked = true
	if err := s.copyObject(ctx, old, rate); err != nil {
		return old, asDamage(old.BaseOffset, l.confirmMissing(fmt.Errorf("read %s: %w", l.key(old), err)))
	}
	if err := s.commit(ctx); err != nil {
		return old, err
	}
	return s.entry, nil
}

// copyObject fills an empty sink with the data, the indexes and the aborted transactions of an object.
func (s *Sink) copyObject(ctx context.Context, old command.SegmentEntry, rate *limit.Bytes) error {
	l := s.log
	tail, err := l.tail(ctx, old)
	if err != nil {
		return err
	}
	s.indexBase, s.index.Offsets, s.index.Times = tail.IndexBaseOffset, tail.OffsetIndex, tail.TimeIndex
	if !breakage.PackForgetsAborted {
		s.aborted = tail.AbortedTransactions
	}
	memory := make([]byte, min(readUnit(tail), tail.DataBytes))
	read := func(position, size int64) ([]byte, error) {
		data := memory[:min(size, tail.DataBytes-position)]
		if _, err := rate.Spend(ctx, int64(len(data))); err != nil {
			return nil, err
		}
		ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return data, l.codec.Read(ctx, l.options.Bucket, l.key(old), tail, position, data)
	}
	if err := l.sample(ctx, tail, read); err != nil {
		return err
	}
	for s.size < tail.DataBytes {
		data, err := read(s.size, int64(len(memory)))
		if err == nil {
			err = s.write(data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sample returns ErrNoGain if none of a few evenly spaced chunks gains.
func (l *Log) sample(ctx context.Context, tail *segment.Tail, read func(position, size int64) ([]byte, error)) error {
	chunks := int64(len(tail.Checksums))
	samples := min(chunks, packSamples)
	for i := range samples {
		chunk, err := read(i*chunks/samples*tail.ChunkBytes, tail.ChunkBytes)
		if err != nil {
			return err
		}
		if stored, err := l.codec.StoredSize(ctx, chunk); err != nil || stored < len(chunk) {
			return err
		}
	}
	return ErrNoGain
}
