package export

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// stablePollInterval is how often a run that waits for transactions lists the last stable offsets.
	stablePollInterval = 200 * time.Millisecond
	// quietWait is how long a run waits for transactions before it says so. Most end sooner.
	quietWait = time.Second
)

// Watermarks finds the time up to which a plan has all committed records. Before each plan it notes the time, and then
// the high watermarks. A plan that reaches all of them has every record that was committed before that time.
//
// An open transaction keeps a plan below a high watermark. If transactions overlap, every plan stays below those that
// were noted for it, so the oldest goal that was missed is kept for the following plans. Use one Watermarks for all
// runs of an export.
type Watermarks struct {
	// List returns the high watermark of every partition, or nil if the topic is a copy of another cluster's.
	List func(context.Context) (map[int32]int64, error)
	// Timeout is how long a run waits for open transactions before it makes its plan.
	Timeout time.Duration

	missed *goal
}

// goal is the high watermarks of a topic, and a time before they were listed.
type goal struct {
	at      time.Time
	topic   kafka.TopicID
	offsets map[int32]int64
}

func (g *goal) isReachedBy(ends map[int32]int64) bool {
	for partition, offset := range g.offsets {
		if ends[partition] < offset {
			return false
		}
	}
	return true
}

// setGoal returns the goal for the next plan, or nil if the export cannot have one. It waits until the transactions
// below the goal have ended, or until the timeout.
func (e *Export) setGoal(ctx context.Context, topic kafka.TopicID) (*goal, error) {
	w := e.Watermarks
	if w == nil {
		return nil, nil
	}
	at := time.Now()
	offsets, err := w.List(ctx)
	if err != nil || offsets == nil {
		return nil, err
	}
	next := &goal{at: at, topic: topic, offsets: offsets}
	for listed, noted := time.Now(), false; time.Since(listed) < w.Timeout; {
		// The plan lists the offsets again, and reports a failure that lasts.
		if ends, err := e.Source.Ends(ctx); err == nil && next.isReachedBy(ends) {
			break
		}
		if !noted && time.Since(listed) >= quietWait {
			noted = true
			e.note("waiting up to %v for open transactions", w.Timeout)
		}
		if err := retry.Sleep(ctx, stablePollInterval); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// reach returns the time of the newest goal that a plan with the given end offsets reaches, or the zero time. newest is
// the plan's own goal.
func (w *Watermarks) reach(newest *goal, ends map[int32]int64) (at time.Time) {
	switch {
	case newest.isReachedBy(ends):
		at, w.missed = newest.at, nil
	case w.missed == nil || w.missed.topic != newest.topic:
		w.missed = newest
	case w.missed.isReachedBy(ends):
		at, w.missed = w.missed.at, newest
	}
	return at
}

// stableOffsets returns the last stable offset of each wanted partition. A time window may end a range earlier, but
// only where it selects no later record.
func (r Request) stableOffsets() map[int32]int64 {
	ends := map[int32]int64{}
	for _, wanted := range r.Wanted {
		ends[wanted.Partition] = wanted.LogEnd
	}
	return ends
}
