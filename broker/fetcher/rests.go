package fetcher

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// firstRest is about how long one broker hears of a change before another.
const firstRest = 10 * time.Millisecond

// restAfter is how long a partition rests after an error, if its last rest took so long. Producers with acks=all wait
// meanwhile, so rests after an error that passes begin short, and double.
func restAfter(code kafka.Errno, last, backoff time.Duration) time.Duration {
	if !passing(code) {
		return backoff
	}
	return min(max(2*last, firstRest), backoff)
}

// passing reports whether an error only says that metadata is on its way.
func passing(code kafka.Errno) bool {
	switch code {
	case kafka.NotLeaderOrFollower, kafka.FencedLeaderEpoch, kafka.UnknownLeaderEpoch, kafka.UnknownTopicID,
		kafka.UnknownTopicOrPartition, kafka.OffsetMovedToTieredStorage:
		return true
	}
	return false
}

// rests are the partitions that a worker leaves out for a while.
type rests struct {
	until map[*followed]time.Time
	first time.Time     // none is over before
	count *atomic.Int64 // of those that have failed, of all workers
}

func (r *rests) begin(f *followed, until time.Time) {
	r.throttle(f, until)
	f.failed = true
	r.count.Add(1)
}

// throttle begins a rest that is no failure.
func (r *rests) throttle(f *followed, until time.Time) {
	r.end(f)
	if len(r.until) == 0 || until.Before(r.first) {
		r.first = until
	}
	r.until[f] = until
}

func (r *rests) end(f *followed) {
	delete(r.until, f)
	if f.failed {
		f.failed = false
		r.count.Add(-1)
	}
}

func (r *rests) endAll() {
	for f := range r.until {
		r.end(f)
	}
}

// endDue ends the rests whose time has come, and returns their partitions.
func (r *rests) endDue(now time.Time) (due []*followed) {
	if len(r.until) == 0 || now.Before(r.first) {
		return nil
	}
	r.first = time.Time{}
	for f, until := range r.until {
		if !now.Before(until) {
			r.end(f)
			due = append(due, f)
		} else if r.first.IsZero() || until.Before(r.first) {
			r.first = until
		}
	}
	slices.SortFunc(due, inOrder)
	return due
}

// bound shortens a wait so that it ends with the first rest, rounded up to the milliseconds of the protocol.
func (r *rests) bound(wait time.Duration) time.Duration {
	if len(r.until) == 0 {
		return wait
	}
	left := max(time.Until(r.first), 0)
	return min(wait, (left + time.Millisecond - 1).Truncate(time.Millisecond))
}
