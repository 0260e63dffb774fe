package retry

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestDoRepeatsAsItsPolicySays(t *testing.T) {
	busy, final, stopped := errors.New("busy"), errors.New("final"), errors.New("stopped")
	const s = time.Second
	for name, c := range map[string]struct {
		policy  Policy
		results []error // then busy
		takes   time.Duration
		starts  []int // of the attempts, in seconds
		want    error
	}{
		"success":                   {results: []error{busy, nil}, starts: []int{0, 1}},
		"final error":               {results: []error{busy, final}, starts: []int{0, 1}, want: final},
		"context":                   {starts: []int{0, 1, 3, 7, 11}, want: busy},
		"context with its cause":    {policy: Policy{Interrupted: context.Cause}, starts: []int{0, 1, 3, 7, 11}, want: stopped},
		"attempts":                  {policy: Policy{Limit: Attempts(3), Interrupted: context.Cause}, starts: []int{0, 1, 3}, want: busy},
		"exactly since the start":   {policy: Policy{Limit: SinceStart(3 * s)}, starts: []int{0, 1, 3, 7}, want: busy},
		"exactly since the failure": {policy: Policy{Limit: SinceFailure(3 * s)}, starts: []int{0, 1, 3}, want: busy},
		"slow, since the start":     {policy: Policy{Limit: SinceStart(3 * s)}, takes: 4 * s, starts: []int{0}, want: busy},
		"slow, since the failure":   {policy: Policy{Limit: SinceFailure(3 * s)}, takes: 4 * s, starts: []int{0, 5}, want: busy},
		"demanded delay":            {policy: Policy{MinDelay: func(error) time.Duration { return 3 * s }}, starts: []int{0, 3, 6, 10}, want: busy},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeoutCause(t.Context(), 13*s, stopped)
			defer cancel()
			c.policy.Backoff, c.policy.Retriable = Backoff{Min: s, Max: 4 * s}, func(err error) bool { return err != final }
			var starts []int
			began := time.Now()
			err := Do(ctx, c.policy, func() error {
				starts = append(starts, int(time.Since(began)/s))
				time.Sleep(c.takes)
				if len(starts) <= len(c.results) {
					return c.results[len(starts)-1]
				}
				return busy
			})
			if err != c.want || !slices.Equal(starts, c.starts) {
				t.Errorf("%s: %v after attempts at %v, want %v after %v", name, err, starts, c.want, c.starts)
			}
		})
	}
}
