package quota

import (
	"math"
	"time"
)

// Window is Kafka's quota window (*.window.num, *.window.size.seconds), which determines the allowed burst.
type Window struct {
	Samples, Seconds int
}

// burst returns the shortest period, in seconds, over which Kafka computes a rate: all samples except the current one,
// but at least one sample.
func (w Window) burst() float64 { return float64(max(w.Samples-1, 1)) * w.sample() }

func (w Window) sample() float64 { return float64(max(w.Seconds, 1)) }

// maxDebtSeconds caps the throttle time. A muted connection stays open that long even if its client is gone, and a
// quota that was set far too low by mistake must not throttle for days.
const maxDebtSeconds = 300

// bucket is a token bucket whose balance can go negative, because the cost of a request is known only after it has been
// served.
type bucket struct {
	rate   float64 // tokens per second; positive once setRate has been called
	burst  float64 // the capacity in seconds: the bucket holds at most rate*burst tokens
	tokens float64
	at     time.Time // when tokens was last updated
}

// maxRate caps a rate, to keep the arithmetic finite. Real traffic never comes near it.
const maxRate = math.MaxInt64

// setRate changes the rate, and keeps the balance within the new limits. A new bucket starts full.
func (b *bucket) setRate(rate float64, now time.Time) {
	if b.rate == 0 {
		b.tokens, b.at = math.Inf(1), now
	} else {
		b.fill(now)
	}
	b.rate = min(max(rate, math.SmallestNonzeroFloat32), maxRate)
	b.tokens = min(max(b.tokens, -b.rate*maxDebtSeconds), b.rate*b.burst)
}

func (b *bucket) fill(now time.Time) {
	if now.After(b.at) {
		b.tokens, b.at = min(b.tokens+b.rate*now.Sub(b.at).Seconds(), b.rate*b.burst), now
	}
}

// take subtracts amount from the balance, but stops at a debt that takes debtSeconds to repay. A debt that is already
// larger stays as it is.
func (b *bucket) take(amount, debtSeconds float64, now time.Time) {
	b.fill(now)
	b.tokens = max(b.tokens-amount, min(b.tokens, -b.rate*debtSeconds))
}

// until returns the time until the balance reaches tokens, rounded up to whole milliseconds.
func (b *bucket) until(tokens float64, now time.Time) time.Duration {
	const noise = 1e-6 // tolerance for floating-point error, in milliseconds
	b.fill(now)
	return time.Duration(math.Ceil(max((tokens-b.tokens)/b.rate*1000-noise, 0))) * time.Millisecond
}
