package term

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/query/records"
)

// MaxTimeBytes is the length of the longest text that filters and erasures read as a time.
const MaxTimeBytes = len("2006-01-02 15:04:05.999999999 +07:00")

// AppendShared appends the form that a canonical value shares with all those that a filter finds equal to it. It
// differs from the canonical value only for a time in an unusual form, a time of day and a duration.
func AppendShared(dst, canonical []byte) []byte {
	switch size := len(canonical); {
	case size > MaxTimeBytes:
	case size > len(time.DateOnly) && canonical[4] == '-' && canonical[7] == '-':
		if moment, err := records.ParseMoment(string(canonical)); err == nil {
			return appendTime(dst, moment)
		}
	case bytes.IndexByte(canonical, ':') > 0:
		if at, valid := ParseTimeOfDay(string(canonical)); valid {
			return fmt.Appendf(dst, "%d:%02d:%02d.%09d", at/time.Hour, at/time.Minute%60, at/time.Second%60, at%time.Second)
		}
	default:
		if duration, valid := parseDuration(canonical); valid {
			return append(dst, duration.String()...)
		}
	}
	return append(dst, canonical...)
}

// EqualsOnlyItself reports whether a text shares its form with other texts, from which it still differs: the number 7
// equals 7.0, but the texts "7" and "7.0" are different ids.
func EqualsOnlyItself(text []byte) bool {
	_, isDuration := parseDuration(text)
	return isDuration || jsonscan.SkipNumber(text, 0) == len(text)
}

func parseDuration(text []byte) (_ time.Duration, valid bool) {
	if len(text) < len("1s") || len(text) > MaxTimeBytes || strings.IndexByte("smh", text[len(text)-1]) < 0 ||
		strings.IndexByte("0123456789+-.", text[0]) < 0 {
		return 0, false
	}
	duration, err := time.ParseDuration(string(text))
	return duration, err == nil
}

// ParseTimeOfDay parses text such as 9:00, 24:00 or 21:30:15.5.
func ParseTimeOfDay(text string) (_ time.Duration, valid bool) {
	if len(text) < len("9:00") || len(text) > len("15:04:05.999999999") || text[1] != ':' && text[2] != ':' {
		return 0, false
	}
	rest, fraction, hasFraction := strings.Cut(text, ".")
	hours, rest, _ := strings.Cut(rest, ":")
	minutes, seconds, hasSeconds := strings.Cut(rest, ":")
	const nanoDigits = 9
	if hours == "" || len(minutes) != 2 || hasSeconds && len(seconds) != 2 ||
		hasFraction && (!hasSeconds || fraction == "" || len(fraction) > nanoDigits) {
		return 0, false
	}
	unit, total := time.Second, time.Duration(0)
	for range len(fraction) {
		unit /= 10
	}
	units := [...]time.Duration{time.Hour, time.Minute, time.Second, unit}
	larger := time.Duration(math.MaxInt64)
	for i, digits := range [...]string{hours, minutes, seconds, fraction} {
		var n int64
		for _, digit := range digits {
			if digit < '0' || digit > '9' {
				return 0, false
			}
			n = 10*n + int64(digit-'0')
		}
		unit = units[i]
		part := time.Duration(n) * unit
		if part >= larger {
			return 0, false
		}
		total, larger = total+part, unit
	}
	return total, true
}
