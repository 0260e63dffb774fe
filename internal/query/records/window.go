package records

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// noTimestamp is the timestamp of a record that has none.
const noTimestamp = -1

// Window selects records by their own timestamps, in whatever order they arrived. The zero value selects everything.
// Windows from ParseWindow or from JSON can be compared with ==.
type Window struct {
	Since time.Time `json:"since,omitzero"` // inclusive; zero if there is no start
	Until time.Time `json:"until,omitzero"` // exclusive; zero if there is no end
	// MaxLatenessMs bounds how far records are out of order: the user asserts that no record's timestamp is more than this
	// far behind that of an earlier record in its partition. It applies only if LatenessLimited is true.
	MaxLatenessMs   int64 `json:"maxLatenessMs,omitzero"`
	LatenessLimited bool  `json:"latenessLimited,omitzero"`
}

// IsZero reports whether the window selects everything.
func (w Window) IsZero() bool { return w.Since.IsZero() && w.Until.IsZero() }

// Contains reports whether the window selects a record with the given timestamp. A record without a timestamp (-1) is
// selected only by the zero Window.
func (w Window) Contains(timestampMs int64) bool {
	return w.IsZero() || timestampMs != noTimestamp && w.Overlaps(timestampMs, timestampMs)
}

// Overlaps reports whether the window intersects the closed interval [minMs, maxMs].
func (w Window) Overlaps(minMs, maxMs int64) bool {
	return (w.Since.IsZero() || maxMs >= w.Since.UnixMilli()) && (w.Until.IsZero() || minMs < w.Until.UnixMilli())
}

// String returns the flags that select the window.
func (w Window) String() string {
	var flags []string
	if !w.Since.IsZero() {
		flags = append(flags, "--since "+w.Since.Format(time.RFC3339Nano))
	}
	if !w.Until.IsZero() {
		flags = append(flags, "--until "+w.Until.Format(time.RFC3339Nano))
	}
	if w.LatenessLimited {
		flags = append(flags, fmt.Sprint("--max-lateness ", time.Duration(w.MaxLatenessMs)*time.Millisecond))
	}
	return strings.Join(flags, " ")
}

// Notes returns a warning for each time that is probably a mistake.
func (w Window) Notes() (notes []string) {
	for _, side := range []time.Time{w.Since, w.Until} {
		if note := DigitsNote(side.UnixMilli()); note != "" {
			notes = append(notes, note)
		}
	}
	return notes
}

// ParseWindow parses a time window. since and until have the formats of ParseTime, and until may also be a duration
// relative to since. maxLateness is a duration, and requires until. An empty string leaves the value unset.
func ParseWindow(since, until, maxLateness string, now time.Time) (w Window, err error) {
	from := Bound{Kind: AtStart}
	if since != "" {
		if w.Since, err = parseWindowSide(since, now, nil); err != nil {
			return Window{}, fmt.Errorf("start of the time window: %w", err)
		}
		from = Bound{Kind: AtTimestamp, Value: w.Since.UnixMilli()}
	}
	if until != "" {
		if w.Until, err = parseWindowSide(until, now, &from); err != nil {
			return Window{}, fmt.Errorf("end of the time window: %w", err)
		}
		if since != "" && !w.Since.Before(w.Until) {
			return Window{}, fmt.Errorf("the time window is empty: its end %s is exclusive and must be after its start %s",
				w.Until.Format(time.RFC3339Nano), w.Since.Format(time.RFC3339Nano))
		}
	}
	if maxLateness == "" {
		return w, nil
	}
	if until == "" {
		return Window{}, errors.New("a maximum lateness requires the end of a time window: add --until")
	}
	lateness, err := parseDuration(maxLateness)
	if err != nil {
		return Window{}, fmt.Errorf("maximum lateness: %w", err)
	}
	w.MaxLatenessMs, w.LatenessLimited = lateness.Milliseconds(), true
	return w, nil
}

func parseWindowSide(text string, now time.Time, from *Bound) (time.Time, error) {
	bound, err := parseTimeBound(text, now, from)
	moment := time.UnixMilli(bound.Value).UTC()
	switch {
	case err != nil:
		return moment, err
	case bound.Kind != AtTimestamp:
		return moment, notATime(text)
	case moment.Year() <= 1 || moment.Year() > 9999:
		return moment, fmt.Errorf("%q is in the year %d: use a date or Unix milliseconds", text, moment.Year())
	}
	return moment, nil
}
