package compaction

import (
	"slices"
	"time"
)

// A log that is uncleanable because of a damaged segment or object is retried, since the damage may be repaired at any
// time. The wait is repairWait, or longer if retries would otherwise read more than retryBytesPerSecond on average.
const (
	repairWait          = time.Minute
	retryBytesPerSecond = 1 << 20
)

// retryWait returns how long to wait before retrying a failed pass. The wait depends on the bytes that the pass read
// and not on its duration, because a stalled disk or store would otherwise postpone the retry for hours.
func retryWait(failed Stats) time.Duration {
	return max(repairWait, time.Duration((failed.MapBytesRead+failed.BytesRead)/retryBytesPerSecond)*time.Second)
}

// mayRetry reports whether it is time to retry an uncleanable log.
func (j *job) mayRetry(now time.Time) bool { return !j.retryAt.IsZero() && !now.Before(j.retryAt) }

// expireFailures clears the failure of each log that is due for a retry but no longer needs cleaning, as on a former
// leader. The caller holds mu.
func (c *Cleaner) expireFailures(all []seen, now time.Time) {
	for of, job := range c.jobs {
		if job.failure != nil && !job.cleaning && job.mayRetry(now) &&
			!slices.ContainsFunc(all, func(at seen) bool { return at.target == of && at.assessed.Due(at.minRatio) }) {
			job.failure = nil
		}
	}
}
