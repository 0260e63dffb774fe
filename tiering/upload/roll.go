package upload

import (
	"math"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

// urgentRollAfter is the age at which the active segment is rolled if Settings.Urgent is set. It leaves time for a
// checkpoint and the upload, so that a newly registered schema reaches the bucket within 10 seconds.
const urgentRollAfter = 5 * time.Second

// untilRoll returns the time left until the active segment is due to roll, which is the given duration after its first
// append. It returns false if the segment is empty. A segment whose age is unknown, after a restart or because the
// clock was set back, is due at once.
func untilRoll(segments []storage.SegmentInfo, after time.Duration, now int64) (time.Duration, bool) {
	if len(segments) == 0 {
		return 0, false
	}
	active := segments[len(segments)-1]
	if active.Sealed || active.EndOffset == active.BaseOffset {
		return 0, false
	}
	if active.FirstAppendedAt < 0 || active.FirstAppendedAt > now {
		return 0, true
	}
	return max(0, time.UnixMilli(active.FirstAppendedAt).Add(after).Sub(time.UnixMilli(now))), true
}

// rolls reports whether the task rolls segments by age, which it does unless uploads are paused or deliberately
// delayed.
func (s Settings) rolls() bool { return !s.Paused && !s.Hold.holds() }

// roll rolls the active segment if it is due, and returns the time until the next check. An append to an empty
// segment does not wake the task, so that time never exceeds the roll interval.
func (t *Task) roll(log *storage.Log) (next time.Duration, err error) {
	after := time.Duration(t.uploader.rollAfter.Load())
	if ms := t.settings.Load().RollMs; ms > 0 && (after <= 0 || ms < after.Milliseconds()) {
		after = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	}
	if t.settings.Load().Urgent && (after <= 0 || after > urgentRollAfter) {
		after = urgentRollAfter
	}
	if after <= 0 || !t.settings.Load().rolls() {
		return t.options.Interval, nil
	}
	next = min(t.options.Interval, after)
	left, open := untilRoll(log.Segments(), after, t.options.Now().UnixMilli())
	switch {
	case !open:
		return next, nil
	case left > 0:
		return min(next, left), nil
	}
	return next, log.Roll()
}
