package human

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

var (
	errNotADuration = errors.New("use ms, s, m (minutes), h, d, w or y, as in 90s, 1h30m or 7d")
	errNotASize     = errors.New("use bytes, or KiB, MiB, GiB or TiB, as in 256MiB")
	errTooLarge     = errors.New("it is too large")
)

// term matches a number and its unit, such as "2h" or "1.5 days".
var term = regexp.MustCompile(`^ *(\d+\.?\d*|\.\d+) *(\pL+) *`)

// ParseDuration parses a duration such as 90s, 1h30m or "2 weeks", or any duration of package time. Years include as
// many leap days as that many calendar years can have, so that a retention of 7y never ends early.
func ParseDuration(text string) (time.Duration, error) {
	if duration, err := time.ParseDuration(text); err == nil {
		return duration, nil
	}
	ns, err := ParseDurationIn(text, time.Nanosecond)
	return time.Duration(ns), err
}

// ParseWithoutLeapDays is like ParseDuration, but a year has 365 days. It is for callers that know the dates, and add
// the leap days themselves. It rejects a negative duration.
func ParseWithoutLeapDays(text string) (time.Duration, error) {
	if duration, err := time.ParseDuration(text); err == nil && duration >= 0 {
		return duration, nil
	}
	total, ok := sum(text, nanoseconds)
	if !ok {
		return 0, errNotADuration
	}
	ns, err := whole(total)
	return time.Duration(ns).Round(time.Millisecond), err
}

// ParseDurationIn parses a duration as ParseDuration does, and returns it as a number of unit. It rejects a negative
// duration. It rounds up to a millisecond or a smaller unit, but a remainder of a larger unit is an error.
func ParseDurationIn(text string, unit time.Duration) (int64, error) {
	total, ok := sum(text, func(count *big.Rat, name string) *big.Rat {
		if timeUnit(name) == 365*day {
			count, name = roundUp(scale(count, 4*365+1, 4)), "d"
		}
		return nanoseconds(count, name)
	})
	if !ok {
		return 0, errNotADuration
	}
	if total = scale(total, 1, int64(unit)); unit > time.Millisecond && !total.IsInt() {
		return 0, fmt.Errorf("it must be a multiple of %v", unit)
	}
	return whole(total)
}

// ParseBytes parses a size such as 1000, 64k or 1.5GiB, and rounds it up. Units are powers of 1024 in any spelling.
func ParseBytes(text string) (int64, error) {
	if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && n >= 0 {
		return n, nil
	}
	total, ok := sum(strings.ToLower(text), func(count *big.Rat, name string) *big.Rat {
		if name == "b" {
			return count
		}
		power := strings.IndexByte("kmgt", name[0]) + 1
		if rest := name[1:]; power == 0 || rest != "" && rest != "b" && rest != "i" && rest != "ib" {
			return nil
		}
		return scale(count, 1<<(10*power), 1)
	})
	if !ok {
		return 0, errNotASize
	}
	return whole(total)
}

// timeUnit returns the length of a unit, or 0 if it is unknown.
func timeUnit(name string) time.Duration {
	if name == "M" { // it may mean months, and six months read as six minutes would empty a topic
		return 0
	}
	switch strings.ToLower(name) {
	case "ns":
		return time.Nanosecond
	case "us", "µs", "μs":
		return time.Microsecond
	case "ms":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return day
	case "w", "week", "weeks":
		return 7 * day
	case "y", "year", "years":
		return 365 * day
	}
	return 0
}

func nanoseconds(count *big.Rat, name string) *big.Rat {
	if unit := timeUnit(name); unit != 0 {
		return scale(count, int64(unit), 1)
	}
	return nil
}

// sum adds up the terms of a text such as 1h30m. value converts one term, and returns nil for an unknown unit.
func sum(text string, value func(count *big.Rat, unit string) *big.Rat) (total *big.Rat, ok bool) {
	text, total = strings.TrimPrefix(text, "+"), new(big.Rat)
	for {
		parts := term.FindStringSubmatch(text)
		if parts == nil {
			return nil, false
		}
		count, ok := new(big.Rat).SetString(parts[1])
		if !ok {
			return nil, false
		}
		if count = value(count, parts[2]); count == nil {
			return nil, false
		}
		total.Add(total, count)
		if text = text[len(parts[0]):]; text == "" {
			return total, true
		}
	}
}

func scale(number *big.Rat, times, over int64) *big.Rat {
	return new(big.Rat).Mul(number, big.NewRat(times, over))
}

func roundUp(number *big.Rat) *big.Rat {
	if number.IsInt() {
		return number
	}
	down := new(big.Int).Quo(number.Num(), number.Denom())
	return new(big.Rat).SetInt(down.Add(down, big.NewInt(1)))
}

// whole rounds a number up to an int64.
func whole(number *big.Rat) (int64, error) {
	n := roundUp(number).Num()
	if !n.IsInt64() {
		return 0, errTooLarge
	}
	return n.Int64(), nil
}
