package upload

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

func TestTheSegmentFurthestBehindGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{width: 1}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Error(err)
			}
		}
		must(q.enter(t.Context(), 0, 1))
		var order []int64
		for _, since := range []int64{900, 300, 500, 100, 700, 200} {
			go func() {
				must(q.enter(t.Context(), since, 1))
				order = append(order, since)
			}()
			synctest.Wait() // they come in this order
		}
		ctx, giveUp := context.WithCancel(t.Context())
		gone := make(chan error, 1)
		go func() { gone <- q.enter(ctx, 0, 1) }()
		synctest.Wait()
		giveUp()
		if err := <-gone; !errors.Is(err, context.Canceled) {
			t.Errorf("who gave up: %v", err)
		}
		for range 6 {
			q.leave(1)
			synctest.Wait()
		}
		// The fourth is the one that came first.
		if want := []int64{100, 200, 300, 900, 500, 700}; !slices.Equal(order, want) {
			t.Errorf("the order is %v, want %v", order, want)
		}
		q.leave(1)
		if q.inside != 0 || q.weight != 0 || len(q.waiting) != 0 {
			t.Errorf("%d inside, %d waiting", q.inside, len(q.waiting))
		}
	})
}

func TestAWiderQueueLetsMoreIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, in := &queue{}, make(chan error, 5)
		for range 5 {
			go func() { in <- q.enter(t.Context(), 1, 1) }()
		}
		synctest.Wait()
		for width, want := range []int{0, 1, 2, 2} {
			q.setLimits(min(width, 2), 0)
			synctest.Wait()
			if len(in) != want {
				t.Errorf("%d are in with a width of %d", len(in), width)
			}
		}
		q.setLimits(9, 0)
		synctest.Wait()
	})
}

func TestSmallUploadsDoNotOvertakeALargeOneThatWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, in := &queue{width: 9, room: 10}, make(chan error, 4)
		enter := func(ctx context.Context, since, weight int64) {
			go func() { in <- q.enter(ctx, since, weight) }()
			synctest.Wait()
		}
		large, giveUp := context.WithCancel(t.Context())
		enter(t.Context(), 1, 4)
		enter(t.Context(), 2, 4)
		enter(large, 3, 8)
		enter(t.Context(), 4, 1)
		q.leave(4)
		synctest.Wait()
		if len(in) != 2 {
			t.Errorf("%d have entered, want 2", len(in))
		}
		giveUp()
		synctest.Wait()
		if q.inside != 2 || q.weight != 5 {
			t.Errorf("%d are inside with a weight of %d, want 2 and 5", q.inside, q.weight)
		}
	})
}

func TestHowManySegmentsMayBeAhead(t *testing.T) {
	for _, test := range []struct {
		bytes int64
		want  int
	}{
		{1 << 30, 4}, {64 << 20, 8}, {16 << 20, 8}, {256 << 10, 32}, {15_000, 256},
	} {
		got := 0
		for fitsAhead(got+1, int64(got+1)*test.bytes) {
			got++
		}
		if got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
}

func TestWhenASegmentIsSealedForItsAge(t *testing.T) {
	const now = 100_000
	segment := func(first, end int64) []storage.SegmentInfo {
		return []storage.SegmentInfo{
			{BaseOffset: 0, EndOffset: 10, Sealed: true, FirstAppendedAt: 1},
			{BaseOffset: 10, EndOffset: end, FirstAppendedAt: first},
		}
	}
	for _, test := range []struct {
		name     string
		segments []storage.SegmentInfo
		after    time.Duration
		left     time.Duration
		open     bool
	}{
		{"no log", nil, time.Minute, 0, false},
		{"an empty segment", segment(-1, 10), time.Minute, 0, false},
		{"in ten seconds", segment(now-50_000, 20), time.Minute, 10 * time.Second, true},
		{"now", segment(now-60_000, 20), time.Minute, 0, true},
		{"long ago", segment(1, 20), time.Minute, 0, true},
		{"a segment of before a restart", segment(-1, 20), time.Minute, 0, true},
		{"a segment of before the clock was set back", segment(now+50_000, 20), time.Minute, 0, true},
	} {
		left, open := untilRoll(test.segments, test.after, now)
		if left != test.left || open != test.open {
			t.Errorf("%s: %v, %v", test.name, left, open)
		}
	}
	for _, test := range []struct {
		settings Settings
		want     bool
	}{
		{Settings{}, true},
		{Settings{Paused: true}, false},
		{Settings{Hold: Hold{LagMs: 5, LagBytes: unlimited}}, false},
		{Settings{Hold: Hold{LagMs: 0, LagBytes: unlimited}}, true},
	} {
		if got := test.settings.rolls(); got != test.want {
			t.Errorf("%+v: %v", test.settings, got)
		}
	}
}
