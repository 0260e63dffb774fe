package fetcher

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// initialBackoff is a partition's first retry delay after a transient error. It is roughly how much later one broker
// may learn of a metadata change than another.
const initialBackoff = 10 * time.Millisecond

// backoffAfter returns a partition's retry delay after an error. last is the previous delay, and backoff the maximum.
// For transient errors the delay starts short and doubles, because producers with acks=all are waiting. Other errors
// get the maximum.
func backoffAfter(code kafka.Errno, last, backoff time.Duration) time.Duration {
	if !isTransient(code) {
		return backoff
	}
	return min(max(2*last, initialBackoff), backoff)
}

// isTransient reports whether an error is expected to clear quickly, typically once a metadata change has propagated.
func isTransient(code kafka.Errno) bool {
	switch code {
	case kafka.NotLeaderOrFollower, kafka.FencedLeaderEpoch, kafka.UnknownLeaderEpoch, kafka.UnknownTopicID,
		kafka.UnknownTopicOrPartition, kafka.OffsetMovedToTieredStorage:
		return true
	}
	return false
}

// delaySet holds the partitions that a worker temporarily does not fetch, because of an error backoff or a replication
// quota.
type delaySet struct {
	until map[*followed]time.Time
	first time.Time     // no delay ends before this time
	count *atomic.Int64 // number of failed partitions, across all workers
}

func (r *delaySet) begin(f *followed, until time.Time) {
	r.throttle(f, until)
	f.failed = true
	r.count.Add(1)
}

// throttle delays a partition without counting it as failed.
func (r *delaySet) throttle(f *followed, until time.Time) {
	r.end(f)
	if len(r.until) == 0 || until.Before(r.first) {
		r.first = until
	}
	r.until[f] = until
}

func (r *delaySet) end(f *followed) {
	delete(r.until, f)
	if f.failed {
		f.failed = false
		r.count.Add(-1)
	}
}

func (r *delaySet) endAll() {
	for f := range r.until {
		r.end(f)
	}
}

// endDue ends the expired delays, and returns their partitions.
func (r *delaySet) endDue(now time.Time) (due []*followed) {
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

// bound caps a wait at the end of the earliest delay, rounded up to whole milliseconds.
func (r *delaySet) bound(wait time.Duration) time.Duration {
	if len(r.until) == 0 {
		return wait
	}
	left := max(time.Until(r.first), 0)
	return min(wait, (left + time.Millisecond - 1).Truncate(time.Millisecond))
}
