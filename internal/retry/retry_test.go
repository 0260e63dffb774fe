package retry

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsAtTheFirstOfTimeWakeAndContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		start, wake := time.Now(), make(chan struct{})
		expect := func(err, want error, at time.Duration) {
			t.Helper()
			if !errors.Is(err, want) || time.Since(start) != at {
				t.Errorf("got %v after %v, want %v after %v", err, time.Since(start), want, at)
			}
		}
		expect(Sleep(ctx, time.Second), nil, time.Second)
		time.AfterFunc(time.Second, func() { close(wake) })
		expect(SleepUntil(ctx, time.Hour, wake), nil, 2*time.Second)
		expect(Sleep(ctx, time.Hour), context.DeadlineExceeded, 10*time.Second)
	})
}

func TestBackoffDoublesUpToItsMaximum(t *testing.T) {
	b := Backoff{Min: 3, Max: 20}
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
	b.Reset()
	inverted := Backoff{Min: 5, Max: 2}
	got = append(got, b.Next(), inverted.Next())
	if want := []time.Duration{3, 6, 12, 20, 20, 3, 2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
