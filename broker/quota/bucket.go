package quota

import (
	"math"
	"time"
)

// Window is Kafka's way to say how much may be taken at once after a pause (*.window.num, *.window.size.seconds).
type Window struct {
	Samples, Seconds int
}

// burst is the time, in seconds, over which Kafka computes a rate at the least: all samples but the one under way.
func (w Window) burst() float64 { return float64(max(w.Samples-1, 1)) * w.sample() }

func (w Window) sample() float64 { return float64(max(w.Seconds, 1)) }

// maxDebtSeconds bounds a wait. A client that has gone holds its connection for as long, and a quota that was far too
// low by mistake must not be paid off for days.
const maxDebtSeconds = 300

// bucket is a token bucket that can be overdrawn: what a request costs is known only when it has been served.
type bucket struct {
	rate   float64 // tokens a second, above 0
	burst  float64 // it holds the tokens of so many seconds
	tokens float64
	at     time.Time // of tokens
}

// maxRate keeps the arithmetic finite. Nothing comes near it.
const maxRate = math.MaxInt64

// setRate keeps what was saved or overdrawn. A new bucket is full.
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

// take removes tokens, but none that would make the debt last longer than debtSeconds.
func (b *bucket) take(amount, debtSeconds float64, now time.Time) {
	b.fill(now)
	b.tokens = max(b.tokens-amount, min(b.tokens, -b.rate*debtSeconds))
}

// until is how long it takes until there are so many tokens, rounded up to the milliseconds of the protocol.
func (b *bucket) until(tokens float64, now time.Time) time.Duration {
	const noise = 1e-6 // of a millisecond: what floating point leaves of a debt that is paid
	b.fill(now)
	return time.Duration(math.Ceil(max((tokens-b.tokens)/b.rate*1000-noise, 0))) * time.Millisecond
}
