package latency

import (
	"context"
	"time"
)

// Schedule assigns start times to operations at a fixed rate: operation i should begin i/rate seconds after the first.
type Schedule struct {
	start     time.Time
	perSecond float64
}

// NewSchedule returns a schedule that begins at start. The rate must be positive.
func NewSchedule(start time.Time, perSecond float64) Schedule {
	return Schedule{start: start, perSecond: perSecond}
}

// At returns the intended start time of operation i, counting from 0.
func (s Schedule) At(i int64) time.Time {
	return s.start.Add(time.Duration(float64(i) / s.perSecond * float64(time.Second)))
}

// Operations returns the number of operations that start within a duration.
func (s Schedule) Operations(within time.Duration) int64 {
	return int64(within.Seconds() * s.perSecond)
}

// Wait blocks until the intended start time of operation i, or returns immediately if that time has passed. It returns
// ctx.Err() if ctx is done first.
func (s Schedule) Wait(ctx context.Context, i int64) error {
	left := time.Until(s.At(i))
	if left <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
