package limit

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogLinesThatClientsProvokeAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter, lines := Log{Lines: 10, Interval: time.Second}, 0
		for range 1000 {
			if allowed, _ := limiter.Allow(); allowed {
				lines++
			}
		}
		if lines != 10 {
			t.Errorf("%d lines in one second", lines)
		}
		time.Sleep(time.Second)
		if allowed, suppressed := limiter.Allow(); !allowed || suppressed != 990 {
			t.Errorf("a second later: allowed %v, %d suppressed", allowed, suppressed)
		}
	})
}

func TestOneHostCannotSuppressTheLinesOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := Log{Lines: 3, LinesPerHost: 2, Interval: time.Minute}
		for range 2 {
			var allowed []string
			for _, line := range []string{"a1", "a1", "a2", "a3", "b1", "c1"} {
				if limiter.AllowOnce(line[:1], line[1:]) {
					allowed = append(allowed, line)
				}
			}
			if want := []string{"a1", "a2", "b1"}; !slices.Equal(allowed, want) {
				t.Errorf("allowed %v, want %v", allowed, want)
			}
			time.Sleep(time.Minute)
		}
	})
}
