package objectstore

import (
	"slices"
	"sync"
	"time"
)

const (
	// readsPerRepeat limits repeated requests to 5% of the reads.
	readsPerRepeat = 20
	// maxSavedRepeats limits the burst of repeats when a store becomes slow as a whole.
	maxSavedRepeats = 16
	// maxRepeatBytes limits the memory of the repeats in flight. A larger read is not repeated.
	maxRepeatBytes = 16 << 20
	// minRepeatDelay keeps the noise of a fast store, and of the process itself, from causing repeats.
	minRepeatDelay = 20 * time.Millisecond
	// The delay is computed from the last latencySamples reads, once every latencyBatch reads.
	latencySamples = 128
	latencyBatch   = 16
)

// repeats decides when a read is unusually slow, and keeps the budget for repeating it.
type repeats struct {
	mu        sync.Mutex // guards the fields below
	latencies [latencySamples]time.Duration
	reads     int
	slow      time.Duration // 0 until the first batch of reads
	credit    int           // in reads
	bytes     int           // of the repeats in flight
}

// observe records how long a read has waited for its first byte.
func (r *repeats) observe(latency time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies[r.reads%latencySamples] = latency
	r.reads++
	r.credit = min(r.credit+1, maxSavedRepeats*readsPerRepeat)
	if r.reads%latencyBatch == 0 {
		sorted := r.latencies
		r.slow = slowLatency(sorted[:min(r.reads, latencySamples)])
	}
}

// slowLatency returns the latency above which a read is unusually slow. The second term raises it for a store whose
// latencies vary widely, so that the budget is left for the slowest reads. It sorts the samples.
func slowLatency(samples []time.Duration) time.Duration {
	slices.Sort(samples)
	median, p90 := samples[len(samples)/2], samples[len(samples)*9/10]
	return max(2*median, p90*3/2, minRepeatDelay)
}

// delay returns how long a read waits for its first byte before it is repeated.
func (r *repeats) delay() (delay time.Duration, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.slow, r.slow > 0
}

// begin reports whether a read of some bytes may be repeated. If so, end follows.
func (r *repeats) begin(bytes int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.credit < readsPerRepeat || r.bytes+bytes > maxRepeatBytes {
		return false
	}
	r.credit -= readsPerRepeat
	r.bytes += bytes
	return true
}

func (r *repeats) end(bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bytes -= bytes
}
