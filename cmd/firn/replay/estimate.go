package replay

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/human"
)

const (
	// A paced replay prints its first estimate after firstEstimate, and another whenever it has run ten times as long.
	firstEstimate = 5 * time.Second
	// slowCycle is the time for one lead above which the job's commit interval is the likely cause.
	slowCycle = time.Second
)

// hindrance is something that a replay waits for.
type hindrance int

const (
	byRate hindrance = iota
	bySpeed
	byGroup
	hindrances
)

// position is how far a replay has come.
type position struct {
	fraction float64 // of the offsets
	// The event time that is left before --until, in milliseconds; 0 if that is not known. The planned offsets go on
	// after --until, because late records can be anywhere.
	untilMs int64
}

func (s *sender) position() position {
	at := position{fraction: s.fraction()}
	if until := s.routes[0].plan.Window.Until; !until.IsZero() && s.pace.clock != atOnce {
		at.untilMs = until.UnixMilli() - s.pace.clock
	}
	return at
}

// estimate extrapolates the duration of a replay from its progress in this run.
type estimate struct {
	began   time.Time // zero until the measurement begins
	from    position
	printed time.Duration // after began
	waited  [hindrances]time.Duration
	waits   [hindrances]int
}

// wait notes a wait that has just ended. A job that was stopped for a while says nothing about its speed, so the
// measurement then begins again.
func (e *estimate) wait(cause hindrance, since time.Time) {
	waited := time.Since(since)
	if count := time.Duration(e.waits[cause]); count > 0 && waited > max(firstReport, 10*e.waited[cause]/count) {
		*e = estimate{}
	}
	e.waited[cause] += waited
	e.waits[cause]++
}

// left returns the remaining time, or 0 if it is not known yet.
func (e *estimate) left(at position, now time.Time) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	if e.began.IsZero() || at.fraction <= e.from.fraction {
		return 0
	}
	ratio := (1 - at.fraction) / (at.fraction - e.from.fraction)
	if 0 < at.untilMs && at.untilMs < e.from.untilMs {
		ratio = min(ratio, float64(at.untilMs)/float64(e.from.untilMs-at.untilMs))
	}
	return time.Duration(min(float64(now.Sub(e.began))*ratio, float64(century)))
}

// noteEstimate prints the remaining time of a paced replay, if that is due. Call it when the replay has just advanced.
func (s *sender) noteEstimate() {
	e, now := &s.estimate, time.Now()
	if e.began.IsZero() {
		*e = estimate{began: now, from: s.position()} // what came before includes the start of the job
	}
	elapsed, left := now.Sub(e.began), e.left(s.position(), now)
	if s.paced() && elapsed >= max(firstEstimate, 10*e.printed) && left >= firstEstimate {
		e.printed = elapsed
		s.say(fmt.Sprintf("about %s left: %s", roughly(left), e.advice(s.request, elapsed)))
	}
}

func (e *estimate) advice(r *request, elapsed time.Duration) string {
	switch most := max(e.waited[byGroup], e.waited[bySpeed], e.waited[byRate]); {
	case most < elapsed/4:
		return "the replay hardly waits, so reading and writing set its speed"
	case most == e.waited[bySpeed]:
		return "a higher --speed shortens that"
	case most == e.waited[byRate]:
		return "a higher --rate shortens that"
	}
	cycle := e.waited[byGroup] / time.Duration(e.waits[byGroup])
	text := fmt.Sprintf("group %s takes %s for each %s of event time; ", r.paceGroup, roughly(cycle), roughly(r.lead))
	if cycle >= slowCycle {
		text += "let the job commit more often (in Kafka Streams, commit.interval.ms=100), or "
	}
	return text + "raise --lead, but keep it below the job's grace period"
}

// roughly formats a duration in one unit.
func roughly(d time.Duration) string {
	const day = 24 * time.Hour
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{365 * day, "year"}, {day, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}} {
		if d >= 2*unit.length || d == unit.length {
			return human.Count(int64(d.Round(unit.length)/unit.length), unit.name)
		}
	}
	return human.Count(d.Milliseconds(), "millisecond")
}
