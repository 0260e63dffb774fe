package fetch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestALookUpWhoseRequestHasEndedDownloadsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(1, 10, 5))
		reader := r.reader()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 50 {
			if _, _, err := reader.OffsetForTimestamp(ctx, tp, 1); !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if got := r.requests(); len(got) > 0 {
			t.Errorf("requests: %q", got)
		}
	})
}

func TestALookUpReadsASegmentFromTheDiskIfItIsStillThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(1, 10, 0))
		r.add(0, batchOf(2, 20, 0))
		r.local = localLog(t, 1) // with the second segment
		reader := r.reader()
		for _, want := range []struct {
			timestamp, offset int64
			remote            bool
		}{{1, 2, false}, {0, 0, true}} {
			found, ok, err := reader.OffsetForTimestamp(t.Context(), tp, want.timestamp)
			if got := r.requests(); !ok || err != nil || found.Offset != want.offset || len(got) > 0 != want.remote {
				t.Errorf("time %d: %+v, %v, %v with the requests %q", want.timestamp, found, ok, err, got)
			}
		}
	})
}
