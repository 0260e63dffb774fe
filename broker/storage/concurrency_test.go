package storage

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func readUntil(l *Log, done *atomic.Bool) error {
	offset := int64(0)
	for !done.Load() {
		result, err := l.Read(ReadRequest{Offset: offset, MaxBytes: 3000, AtLeastOne: true, UpTo: l.EndOffset()})
		if kafka.CodeOf(err) == kafka.OffsetOutOfRange {
			offset = l.LogStartOffset()
			continue
		}
		if err != nil {
			return err
		}
		if err := checkRegion(result, offset); err != nil {
			return err
		}
		offset = result.NextOffset
		if _, _, err := l.OffsetForTimestamp(offset/3, l.EndOffset()); err != nil {
			return err
		}
	}
	return nil
}

func checkRegion(result ReadResult, offset int64) error {
	defer result.Region.Release()
	data := make([]byte, result.Region.Size())
	if _, err := result.Region.ReadAt(data, 0); err != nil && len(data) > 0 {
		return err
	}
	for len(data) > 0 {
		batch, rest, err := record.Next(data)
		if err != nil {
			return err
		}
		if batch.NextOffset() <= offset {
			return errors.New("a batch below the offset that was asked for")
		}
		offset, data = batch.NextOffset(), rest
		if err := batch.VerifyCRC(); err != nil {
			return err
		}
	}
	if offset != result.NextOffset {
		return errors.New("the next offset is not the end of the last batch")
	}
	return nil
}

// TestHoleAtTheEndOfASegment: compaction has removed the last batches of a segment, and a read there goes on
// in the next one.
func TestHoleAtTheEndOfASegment(t *testing.T) {
	d := newDisk()
	m, l := d.open(t, Config{SegmentBytes: 300, IndexIntervalBytes: 100})
	for range 4 {
		appendBatch(t, l, batchOf(2, 1000), 0, 1)
	}
	segments := l.Segments()
	if len(segments) != 2 || segments[1].BaseOffset != 4 {
		t.Fatalf("%+v", segments)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	firstOnly := func(batch record.Batch) bool { return batch.BaseOffset() == 0 }
	if _, err := rewriteKeeping(t, l, 1, firstOnly); err != nil {
		t.Fatal(err)
	}
	for _, offset := range []int64{2, 3} {
		result, err := l.Read(ReadRequest{Offset: offset, MaxBytes: 100, AtLeastOne: true, UpTo: l.EndOffset()})
		if err != nil || result.FirstOffset != 4 || result.Size == 0 {
			t.Fatalf("read at the missing offset %d: %+v, %v", offset, result, err)
		}
		result.Region.Release()
		result, err = l.Read(ReadRequest{Offset: offset, MaxBytes: 100, AtLeastOne: true, UpTo: 4})
		if err != nil || result.Size != 0 {
			t.Fatalf("read at the missing offset %d up to the segment's end: %+v, %v", offset, result, err)
		}
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestRetentionDoesNotWaitForAFlushOfOtherSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncTakes atomic.Int64
		d := newDisk()
		d.fs = vfs.NewSlowSync(d.fs, func() time.Duration { return time.Duration(syncTakes.Load()) })
		m, l := d.open(t, Config{SegmentBytes: 1})
		defer m.Close()
		for i := range int64(6) { // a segment each
			appendBatch(t, l, batchOf(1, i), 0, i)
			if i == 3 {
				l.Flush()
			}
		}
		syncTakes.Store(int64(time.Minute))
		var flush errgroup.Group
		flush.Go(l.Flush)
		synctest.Wait()
		began := time.Now()
		if removed, err := l.MoveLocalStart(3, "test"); removed != 3 || err != nil || time.Since(began) > 0 {
			t.Errorf("%d flushed segments are removed after %v: %v", removed, time.Since(began), err)
		}
		if removed, err := l.MoveLocalStart(5, "test"); removed != 2 || err != nil || l.FlushedOffset() != 6 {
			t.Errorf("%d more are removed with %d flushed: %v", removed, l.FlushedOffset(), err)
		}
		if err := flush.Wait(); err != nil {
			t.Error(err)
		}
	})
}
