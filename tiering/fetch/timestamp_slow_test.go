//go:build integration

package fetch

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// With thousands of segments a look-up by time reads one of them, or none.
func TestALookUpByTimeReadsOneSegmentAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		for i := range int64(4000) {
			r.add(0, batchOf(1, 10, 10*i))
		}
		r.delay = 100 * time.Millisecond
		reader := r.reader()
		begun := time.Now()
		for _, c := range []struct {
			timestamp int64
			want      int64 // −1: none
			requests  []string
		}{
			{39_991, -1, nil},
			{20_000, 2000, []string{"2000 chunk 0"}},
			{19_991, 2000, nil}, // between two records
			{0, 0, []string{"0 chunk 0"}},
		} {
			found, ok, err := reader.OffsetForTimestamp(context.Background(), tp, c.timestamp)
			must(t, err)
			if ok != (c.want >= 0) || ok && found.Offset != c.want {
				t.Errorf("time %d: %+v, %v", c.timestamp, found, ok)
			}
			if ok && found.Epoch != kafka.LeaderEpoch(c.want) { // each segment has an epoch of its own
				t.Errorf("time %d: epoch %d", c.timestamp, found.Epoch)
			}
			if got := r.requests(); !slices.Equal(got, c.requests) {
				t.Errorf("time %d: %q", c.timestamp, got)
			}
		}
		if took := time.Since(begun); took > time.Second {
			t.Errorf("it took %v", took)
		}
	})
}
