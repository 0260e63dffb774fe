package records

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// dateTime matches the one kind of time that holds colons itself.
var dateTime = regexp.MustCompile(`^\d{4}-\d{2}-\d{2}[Tt ]\d{2}:\d{2}:\d{2}(\.\d+)?([Zz]|[+-]\d{2}:?\d{2})`)

func parseTimeRange(text string, now time.Time) (OffsetRange, error) {
	from, rest, isRange := strings.Cut(text, ":")
	if whole := dateTime.FindString(text); whole != "" {
		from = whole
		if rest, isRange = strings.CutPrefix(text[len(whole):], ":"); rest != "" && !isRange {
			return OffsetRange{}, fmt.Errorf("unexpected %q after a time", rest)
		}
	}
	if from == "" && !isRange {
		return OffsetRange{}, errors.New("a time is missing after @")
	}
	parsed := OffsetRange{From: Bound{Kind: AtStart}, To: Bound{Kind: AtEnd}, Bounded: rest != ""}
	var err error
	if from != "" {
		if parsed.From, err = parseTimeBound(from, now, nil); err != nil {
			return parsed, err
		}
	}
	if rest != "" {
		if parsed.To, err = parseTimeBound(rest, now, &parsed.From); err != nil {
			return parsed, err
		}
	}
	if parsed.From.Kind == AtTimestamp && parsed.To.Kind == AtTimestamp && parsed.To.Value < parsed.From.Value {
		return parsed, errors.New("it ends before it starts")
	}
	return parsed, nil
}

// parseTimeBound reads one side of a range of times; from is set when it is the range's end.
func parseTimeBound(text string, now time.Time, from *Bound) (Bound, error) {
	switch text {
	case "start":
		return Bound{Kind: AtStart}, nil
	case "end":
		return Bound{Kind: AtEnd}, nil
	case "now":
		return Bound{Kind: AtTimestamp, Value: now.UnixMilli()}, nil
	}
	if ago, ok := strings.CutPrefix(text, "-"); ok {
		duration, err := parseDuration(ago)
		if err != nil {
			return Bound{}, err
		}
		return Bound{Kind: AtTimestamp, Value: now.Add(-duration).UnixMilli()}, nil
	}
	if moment, err := ParseMoment(text); err == nil {
		return Bound{Kind: AtTimestamp, Value: moment.UnixMilli()}, nil
	}
	duration, err := parseDuration(strings.TrimPrefix(text, "+"))
	switch {
	case err != nil:
		return Bound{}, fmt.Errorf("%q is not a time: try 1357035300000, 2013-01-31, 2013-01-31T10:00:00Z or -2h", text)
	case from == nil:
		return Bound{}, fmt.Errorf("%q is not a time: -%s means that long ago", text, strings.TrimPrefix(text, "+"))
	case from.Kind != AtTimestamp:
		return Bound{}, fmt.Errorf("%q is relative to the start of the range, which must then be a time", text)
	}
	return Bound{Kind: AtTimestamp, Value: from.Value + duration.Milliseconds()}, nil
}

// ParseMoment reads a fixed time: Unix milliseconds, a date (its first moment, UTC) or RFC 3339, also with a zone
// without a colon, as Java's programs like to write it.
func ParseMoment(text string) (time.Time, error) {
	if ms, err := strconv.ParseUint(text, 10, 63); err == nil {
		return time.UnixMilli(int64(ms)), nil
	}
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return date, nil
	}
	stamp := strings.ToUpper(strings.Replace(text, " ", "T", 1))
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05Z0700"} {
		if moment, err := time.Parse(layout, stamp); err == nil {
			return moment, nil
		}
	}
	return time.Time{}, fmt.Errorf("%q is not a time: use Unix milliseconds, a date or RFC 3339, such as "+
		"2013-01-31T10:00:00Z", text)
}

// LooksLikeSeconds reports whether a count of Unix milliseconds is in early 1970, but as seconds would be from 2001
// to 2286, as the output of date +%s is.
func LooksLikeSeconds(ms int64) bool { return ms >= 1e9 && ms < 1e10 }

// SecondsNote explains a timestamp that LooksLikeSeconds.
func SecondsNote(ms int64) string {
	return fmt.Sprintf("timestamps are in milliseconds, so %d is %s; for %s use %d", ms,
		time.UnixMilli(ms).UTC().Format(time.DateOnly), time.Unix(ms, 0).UTC().Format(time.RFC3339), ms*1000)
}

// parseDuration reads Go's durations, and days.
func parseDuration(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16) // 65 535 days are 179 years; a Duration holds 292
		if err == nil {
			return time.Duration(n) * 24 * time.Hour, nil
		}
	}
	duration, err := time.ParseDuration(text)
	if err != nil || duration < 0 {
		return 0, fmt.Errorf("%q is not a duration: try 90s, 30m, 2h or 7d", text)
	}
	return duration, nil
}
