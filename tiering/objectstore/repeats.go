package objectstore

import (
	"slices"
	"sync"
	"time"
)

const (
	// readsPerRepeat is the number of reads that earn one repeat (a hedged second request), which limits repeats to 5% of
	// reads.
	readsPerRepeat = 20
	// maxSavedRepeats caps the unused budget for hedged requests, which limits their burst when the whole store slows
	// down.
	maxSavedRepeats = 16
	// maxRepeatBytes limits the total buffer size of the hedged requests in flight. A read that would exceed it is not
	// hedged.
	maxRepeatBytes = 16 << 20
	// minRepeatDelay is the minimum wait before a read is hedged. It keeps latency jitter in a fast store, or in this
	// process, from triggering second requests.
	minRepeatDelay = 20 * time.Millisecond
	// The delay before a read is hedged is computed from the last latencySamples reads, once every latencyBatch reads.
	latencySamples = 128
	latencyBatch   = 16
)

// repeats is the policy for hedged requests. It decides when a read is slow enough to send a second request, and tracks
// the budget for such requests.
type repeats struct {
	mu        sync.Mutex // guards the fields below
	latencies [latencySamples]time.Duration
	reads     int
	slow      time.Duration // latency above which a read is hedged; 0 until latencyBatch reads have been observed
	credit    int           // budget for hedged requests: each read adds 1, and each hedge costs readsPerRepeat
	bytes     int           // total size of the hedged requests in flight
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

// slowLatency returns the latency above which a read is unusually slow. It is at least twice the median. The 90th
// percentile raises it for a store whose latencies vary widely, which saves the hedging budget for the slowest reads.
// It sorts samples in place.
func slowLatency(samples []time.Duration) time.Duration {
	slices.Sort(samples)
	median, p90 := samples[len(samples)/2], samples[len(samples)*9/10]
	return max(2*median, p90*3/2, minRepeatDelay)
}

// delay returns how long a read waits for its first byte before it is hedged with a second request. known is false
// until latencyBatch reads have been observed.
func (r *repeats) delay() (delay time.Duration, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.slow, r.slow > 0
}

// begin reserves budget to hedge a read of the given size, and reports whether enough was available. If so, the caller
// must call end.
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
