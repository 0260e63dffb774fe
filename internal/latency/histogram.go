package latency

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// A histogram has three significant digits between a microsecond and ten minutes, and takes about 180 KiB.
const (
	lowest  = time.Microsecond
	highest = 10 * time.Minute
	digits  = 3
)

// Histogram records durations. Use one per goroutine, and merge them with Add.
type Histogram struct{ counts *hdrhistogram.Histogram }

// NewHistogram returns an empty histogram.
func NewHistogram() *Histogram {
	return &Histogram{counts: hdrhistogram.New(lowest.Nanoseconds(), highest.Nanoseconds(), digits)}
}

// Record adds a duration to the histogram, clamped to the range from a microsecond to ten minutes.
func (h *Histogram) Record(d time.Duration) {
	// The value lies within the bounds, so there is no error.
	_ = h.counts.RecordValue(min(max(d, lowest), highest).Nanoseconds())
}

// Add merges another histogram into h.
func (h *Histogram) Add(other *Histogram) { h.counts.Merge(other.counts) }

// Count returns the number of recorded durations.
func (h *Histogram) Count() int64 { return h.counts.TotalCount() }

// Quantile returns the duration at a quantile from 0 to 1, or 0 if the histogram is empty.
func (h *Histogram) Quantile(share float64) time.Duration {
	return time.Duration(h.counts.ValueAtQuantile(100 * share))
}

// Mean returns the mean of the recorded durations.
func (h *Histogram) Mean() time.Duration { return time.Duration(h.counts.Mean()) }

// Max returns the longest duration.
func (h *Histogram) Max() time.Duration { return time.Duration(h.counts.Max()) }
