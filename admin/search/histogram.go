package search

import (
	"math"
	"time"
)

const (
	// maxBuckets limits the buckets of a histogram. Its chart is about 1,000 pixels wide.
	maxBuckets = 120
	// lastTimestamp is in December 9999. Later timestamps are counted there, because producers may send any value.
	lastTimestamp = 253_402_000_000_000
)

// widerStep returns the next width of a bucket in milliseconds. It is a multiple of step, so buckets can be joined.
func widerStep(step int64) int64 {
	for _, width := range [...]time.Duration{
		5 * time.Millisecond, 10 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond,
		time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second,
		time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute,
		time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour,
	} {
		if width.Milliseconds() > step {
			return width.Milliseconds()
		}
	}
	return 2 * step
}

// Histogram counts records by timestamp. Its buckets start at multiples of their width, and widen to cover all
// timestamps, which may arrive in any order. The zero value is empty.
type Histogram struct {
	// Untimed counts the records without a timestamp, which are in no bucket.
	Untimed float64

	step   int64 // the width of a bucket in milliseconds
	first  int64 // the start of counts[0], divided by step
	counts []float64
}

// Add counts one record.
func (h *Histogram) Add(timestamp int64) { h.spread(timestamp, timestamp, 1) }

// spread distributes a count evenly over the timestamps [oldest, newest].
func (h *Histogram) spread(oldest, newest int64, count float64) {
	if oldest < 0 {
		h.Untimed += count
		return
	}
	oldest, newest = min(oldest, lastTimestamp), min(newest, lastTimestamp)
	h.cover(oldest, newest)
	for bucket := oldest / h.step; bucket <= newest/h.step; bucket++ {
		within := min(newest+1, (bucket+1)*h.step) - max(oldest, bucket*h.step)
		h.counts[bucket-h.first] += count * float64(within) / float64(newest+1-oldest)
	}
}

// cover adds or widens buckets until they include the timestamps [oldest, newest].
func (h *Histogram) cover(oldest, newest int64) {
	if len(h.counts) > 0 {
		start, end := h.first*h.step, (h.first+int64(len(h.counts)))*h.step
		if start <= oldest && newest < end {
			return
		}
		oldest, newest = min(oldest, start), max(newest, end-1)
	}
	step := max(h.step, 1)
	for newest/step-oldest/step >= maxBuckets {
		step = widerStep(step)
	}
	first := oldest / step
	counts := make([]float64, newest/step-first+1)
	for i, count := range h.counts {
		counts[(h.first+int64(i))*h.step/step-first] += count
	}
	h.step, h.first, h.counts = step, first, counts
}

// Buckets returns the start of the first bucket and the width of each, in milliseconds, and their counts. It rounds
// running totals, so that the fractions of an estimate add up.
func (h *Histogram) Buckets() (start, step int64, counts []int64) {
	counts = make([]int64, len(h.counts))
	total, rounded := 0.0, int64(0)
	for i, count := range h.counts {
		total += count
		counts[i] = int64(math.Round(total)) - rounded
		rounded += counts[i]
	}
	return h.first * h.step, h.step, counts
}
