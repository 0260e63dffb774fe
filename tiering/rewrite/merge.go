package rewrite

import (
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// mergeRequests is how many objects a merge reads at a time: small ones wait for round trips, not for bandwidth. It is
// a quarter of what a store is asked at once.
const mergeRequests = 16

// DamagedError is an object that is missing, archived or not what it was, and so will stay, or has ErrUnmarkedAbort.
type DamagedError struct {
	BaseOffset int64
	Err        error
}

// Error implements error.
func (e *DamagedError) Error() string { return e.Err.Error() }

// Merge puts one object in the place of those in [base, end), with their batches byte for byte. Each must fit into
// memory. Right before the commit it asks whether that is still wanted. If not, or if the log start has passed base,
// the error is storage.ErrSegmentsChanged.
func (l *Log) Merge(ctx context.Context, base, end int64, wanted func() bool) error {
	old, err := l.between(ctx, base, end)
	if err != nil {
		return err
	}
	s, err := l.replace(old, base, end)
	if err != nil {
		return err
	}
	defer s.Abort()
	s.wanted = func(logStart int64) bool { return logStart <= base && wanted() }
	m := &merging{sink: s, unmarked: unmarkedAborts{}}
	for len(old) > 0 {
		n, bytes := 1, old[0].UnpackedBytes()
		for ; n < len(old) && bytes+old[n].UnpackedBytes() <= readBytes; n++ {
			bytes += old[n].UnpackedBytes()
		}
		if err := m.appendObjects(ctx, old[:n]); err != nil {
			return fmt.Errorf("merge [%d, %d): %w", base, end, err)
		}
		old = old[n:]
	}
	s.aborted = m.aborted.byMarker()
	return s.commit(ctx)
}

// between lists the segments that reach into a range.
func (l *Log) between(ctx context.Context, base, end int64) (entries []command.SegmentEntry, err error) {
	ctx, cancel := watchdog.WithTimeout(ctx, l.options.Deadline)
	defer cancel()
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return nil, err
	}
	if tree.Start > base {
		return nil, storage.ErrSegmentsChanged
	}
	for entry, err := range tree.Segments(ctx, base, end) {
		if err != nil {
			return nil, asDamage(base, l.confirmMissing(err))
		}
		entries, base = append(entries, entry), entry.EndOffset
	}
	return entries, nil
}

// merging is a merge in progress.
type merging struct {
	sink     *Sink
	aborted  abortedList
	unmarked unmarkedAborts
}

// appendObjects reads objects side by side, and adds them in order.
func (m *merging) appendObjects(ctx context.Context, entries []command.SegmentEntry) error {
	s := m.sink
	batches, tails := make([][]byte, len(entries)), make([]*segment.Tail, len(entries))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(mergeRequests)
	for i, entry := range entries {
		group.Go(func() (err error) {
			if err = ctx.Err(); err == nil {
				batches[i], tails[i], err = s.log.readWhole(ctx, entry)
			}
			return asDamage(entry.BaseOffset, s.log.confirmMissing(err))
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, tail := range tails {
		if err := s.Append(batches[i]); err != nil {
			return err
		}
		listed := tail.Aborted(tail.BaseOffset, tail.EndOffset)
		if err := m.unmarked.check(batches[i], listed); err != nil {
			return &DamagedError{BaseOffset: tail.BaseOffset, Err: err}
		}
		m.aborted.add(tail.BaseOffset, tail.EndOffset, listed)
	}
	return nil
}

// readWhole reads an object with one request, and checks it.
func (l *Log) readWhole(ctx context.Context, entry command.SegmentEntry) ([]byte, *segment.Tail, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key := l.key(entry)
	batches, tail, err := l.codec.ReadWhole(ctx, l.options.Bucket, key, entry, make([]byte, entry.UnpackedBytes()))
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", key, err)
	}
	return batches, tail, nil
}

// asDamage gives an error its place, if it is one that will stay.
func asDamage(base int64, err error) error {
	cutShort := errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, objectstore.ErrUnavailable)
	if cutShort || segment.IsCorrupt(err) || manifest.IsDamaged(err) || errors.Is(err, objectstore.ErrArchived) {
		return &DamagedError{BaseOffset: base, Err: err}
	}
	return err
}
