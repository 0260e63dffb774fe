package rewrite

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// DamagedError reports an object that is missing, archived or corrupt, or that cannot be merged (ErrUnmarkedAbort).
// Retrying does not help.
type DamagedError struct {
	BaseOffset int64
	Err        error
}

// Error implements error.
func (e *DamagedError) Error() string { return e.Err.Error() }

// Merge replaces the objects in [base, end) with one that has the same batches, byte for byte. Each old object must
// fit in memory. It calls wanted just before the commit. If that returns false, or the log start offset has passed
// base, the error is storage.ErrSegmentsChanged.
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
	s.copies = true
	s.wanted = func(logStart int64) bool { return logStart <= base && wanted() }
	if err := s.appendObjects(ctx); err != nil {
		return fmt.Errorf("merge [%d, %d): %w", base, end, err)
	}
	return s.commit(ctx)
}

// between returns the segments that overlap [base, end). It fails with storage.ErrSegmentsChanged if the log start
// offset is above base.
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
	for entry, err := range tree.ScanSegments(ctx, base, end) {
		if err != nil {
			return nil, asDamage(base, l.confirmMissing(err))
		}
		entries, base = append(entries, entry), entry.EndOffset
	}
	return entries, nil
}

// appendObjects reads the old objects with concurrent requests, and adds them in order.
func (s *Sink) appendObjects(ctx context.Context) error {
	window := limit.Window[command.SegmentEntry]{
		Items: objectstore.MaxRequests, Bytes: aheadBytes, Size: command.SegmentEntry.UnpackedBytes,
	}
	var aborted abortedList
	unmarked, left := unmarkedAborts{}, s.old
	for object, err := range limit.Ordered(ctx, window, limit.Each(s.old), s.log.readWhole) {
		if err != nil {
			return asDamage(left[0].BaseOffset, s.log.confirmMissing(err))
		}
		if err := s.Append(object.data); err != nil {
			return err
		}
		tail, listed := object.tail, abortedIn(object.tail)
		if err := unmarked.check(object.data, listed); err != nil {
			return &DamagedError{BaseOffset: tail.BaseOffset, Err: err}
		}
		aborted.add(tail.BaseOffset, tail.EndOffset, listed)
		s.log.compactedEnd = max(s.log.compactedEnd, tail.CompactedEnd)
		if left = left[1:]; len(left) == 0 {
			s.log.lastTail = tail
		}
	}
	s.aborted = aborted.byMarker()
	return nil
}

// readWhole reads a whole object with one request, and verifies its checksums.
func (l *Log) readWhole(ctx context.Context, entry command.SegmentEntry) (block, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key := l.key(entry)
	batches, tail, err := l.codec.ReadWhole(ctx, l.options.Bucket, key, entry, make([]byte, entry.UnpackedBytes()))
	if err != nil {
		return block{}, fmt.Errorf("read %s: %w", key, l.noteRead(l.keyOf(entry), err))
	}
	return block{tail: tail, data: batches, last: true}, nil
}

// asDamage wraps a permanent read error in a *DamagedError, and returns other errors unchanged.
func asDamage(base int64, err error) error {
	cutShort := errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, objectstore.ErrUnavailable)
	if cutShort || segment.IsCorrupt(err) || manifest.IsDamaged(err) || errors.Is(err, objectstore.ErrArchived) {
		return &DamagedError{BaseOffset: base, Err: err}
	}
	return err
}
