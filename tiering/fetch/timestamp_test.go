package fetch

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// If markers count, the largest timestamp is in the manifest, unless the log start has cut its record off.
func TestTheLargestTimestampIsReadOnlyWhereTheLogStartCutsASegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		builder := record.NewBuilder(record.PlainProducer())
		for _, timestamp := range []int64{5, 90, 30, 40, 40} {
			builder.Append(timestamp, nil, []byte("value"))
		}
		r.add(0, builder.Build(), batchOf(2, 10, 35))
		r.add(0, batchOf(3, 10, 10))
		reader := r.reader(func(o *Options) { o.LookupsCountMarkers = true })
		for _, c := range []struct{ start, offset, timestamp int64 }{
			{0, 1, 90}, {1, 1, 90}, {2, 3, 40}, {4, 4, 40}, {5, 6, 36}, {7, 9, 12}, {9, 9, 12},
		} {
			r.advance(c.start)
			found, ok, err := reader.MaxTimestamp(context.Background(), tp, 0, math.MaxInt64)
			must(t, err)
			if !ok || found.Offset != c.offset || found.Timestamp != c.timestamp {
				t.Errorf("from %d on: %+v, %v", c.start, found, ok)
			}
			if asked := len(r.requests()) > 0; asked != (c.start == 2) { // once; then it is in memory
				t.Errorf("from %d on: the bucket is asked: %v", c.start, asked)
			}
		}
		r.advance(10)
		if found, ok, err := reader.MaxTimestamp(context.Background(), tp, 0, math.MaxInt64); ok || err != nil {
			t.Errorf("of nothing: %+v, %v", found, err)
		}
	})
}

// Only the segment can say whether its largest timestamp is a marker's.
func TestTheLargestTimestampIsReadOnceAndOnlyIfItCanWin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(2, 10, 30))
		r.add(0, batchOf(2, 10, 90))
		r.add(0, batchOf(2, 10, 50))
		reader := r.reader()
		for _, c := range []struct {
			atLeast, below, offset int64
			requests               int
		}{{92, 6, -1, 0}, {91, 2, -1, 0}, {91, 6, 3, 1}, {0, 6, 3, 0}} {
			found, ok, err := reader.MaxTimestamp(t.Context(), tp, c.atLeast, c.below)
			must(t, err)
			if requests := r.requests(); ok != (c.offset >= 0) || ok && found.Offset != c.offset || len(requests) != c.requests {
				t.Errorf("%+v: %+v, %v after the requests %v", c, found, ok, requests)
			}
		}
	})
}

// Reads of many segments (or partitions) run beside each other.
func TestColdReadsRunBesideEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		for i := range int64(50) {
			r.add(0, batchOf(1, 1000, i))
		}
		r.delay = 100 * time.Millisecond
		reader := r.reader()
		begun := time.Now()
		var wait sync.WaitGroup
		for i := range int64(50) {
			wait.Go(func() {
				result, err := r.read(reader, i, mib)
				if err != nil {
					t.Error(err)
					return
				}
				result.Release()
			})
		}
		wait.Wait()
		if took := time.Since(begun); took > 600*time.Millisecond { // 50 requests, ten at a time
			t.Errorf("fifty reads take %v", took)
		}
		if r.mostGet != 10 {
			t.Errorf("%d requests at a time", r.mostGet)
		}
	})
}

func TestALookUpEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(1, 10, 5))
		r.delay = time.Hour
		reader := r.reader()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, _, err := reader.OffsetForTimestamp(ctx, tp, 1); err != context.DeadlineExceeded {
			t.Errorf("%v", err)
		}
	})
}

// A node's listeners may open before its reader of the bucket runs.
func TestEarlyReadsWaitForTheReaderToRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(1, 10, 5))
		reader := r.newReader()
		ctx, leave := context.WithCancel(t.Context())
		left := startRead(ctx, reader, storage.RemoteReadRequest{UpTo: 1, MaxBytes: mib, AtLeastOne: true})
		read := startRead(t.Context(), reader, storage.RemoteReadRequest{UpTo: 1, MaxBytes: mib, AtLeastOne: true})
		lookedUp := make(chan error, 1)
		go func() {
			_, _, err := reader.OffsetForTimestamp(t.Context(), tp, 1)
			lookedUp <- err
		}()
		leave()
		if got := <-left; !errors.Is(got.err, context.Canceled) {
			t.Errorf("the request of a client that has left: %v", got.err)
		}
		synctest.Wait()
		if len(read)+len(lookedUp) != 0 {
			t.Error("a request was answered before the reader ran")
		}
		r.run(reader)
		if got := <-read; got.err != nil || !bytes.Equal(bytesOf(t, got.result), r.data[0]) {
			t.Errorf("an early read: %v", got.err)
		} else {
			got.result.Release()
		}
		if err := <-lookedUp; err != nil {
			t.Errorf("an early look-up: %v", err)
		}
	})
}

func TestAReaderThatHasStoppedRefuses(t *testing.T) {
	r := newRemote(t)
	r.add(0, batchOf(1, 10, 5))
	reader := r.newReader()
	r.run(reader)()
	got := <-startRead(context.Background(), reader, storage.RemoteReadRequest{UpTo: 1})
	if kafka.CodeOf(got.err) != kafka.KafkaStorageError {
		t.Errorf("%v", got.err)
	}
}
