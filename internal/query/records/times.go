package records

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/human"
)

// TimeHelp is the help text for the formats that ParseTime accepts.
const TimeHelp = "2013-01, 2013-01-31, 2013-01-31T10:00 (UTC unless it has a zone), Unix ms, now, today, " +
	"yesterday or -2h"

// dateTime matches an RFC 3339 time at the start of a range. Only the colon of FROM:TO may follow it.
var dateTime = regexp.MustCompile(`^\d{4}-\d{2}-\d{2}[Tt ]\d{2}:\d{2}:\d{2}(\.\d+)?([Zz]|[+-]\d{2}:?\d{2})`)

var (
	timeOfDay  = regexp.MustCompile(`^\d\d?:\d\d`)
	dayOfYear  = regexp.MustCompile(`^(\d\d? [a-z]{3,}|[a-z]{3,} \d\d?)\b`)
	hasYear    = regexp.MustCompile(`^,? \d{4}`)
	wholeYears = regexp.MustCompile(`^[ +]*(\d+) *[yY]`)
	// capitalM matches the unit M, which is rejected because it means months in other programs.
	capitalM = regexp.MustCompile(`\d ?M([^a-zA-Z]|$)`)
)

const day = 24 * time.Hour

// cutTimeRange is strings.Cut at the first colon that is not part of a time.
func cutTimeRange(text string, now time.Time) (from, rest string, isRange bool) {
	from, rest, isRange = strings.Cut(text, ":")
	if _, err := ParseTime(from, now); err == nil {
		return from, rest, isRange
	}
	const longestTime = 64
	for end := min(len(text), longestTime); end > len(from); end-- {
		if end < len(text) && text[end] != ':' {
			continue
		}
		if _, err := ParseTime(text[:end], now); err == nil {
			return text[:end], strings.TrimPrefix(text[end:], ":"), end < len(text)
		}
	}
	return from, rest, isRange
}

func parseTimeRange(text string, now time.Time) (OffsetRange, error) {
	from, rest, isRange := cutTimeRange(text, now)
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

// parseTimeBound parses the start or end of a time range. For the start, from is nil. For the end, from is the parsed
// start, to which a duration or a time of day is relative.
func parseTimeBound(text string, now time.Time, from *Bound) (Bound, error) {
	switch text {
	case "start":
		return Bound{Kind: AtStart}, nil
	case "end":
		return Bound{Kind: AtEnd}, nil
	}
	// A time of day means its next occurrence from the range's start.
	if from != nil && from.Kind == AtTimestamp && timeOfDay.MatchString(text) {
		now = time.UnixMilli(from.Value - 1).Add(day)
	}
	if moment, err := ParseTime(text, now); err == nil || strings.HasPrefix(text, "-") {
		return Bound{Kind: AtTimestamp, Value: moment.UnixMilli()}, err
	}
	length := strings.TrimPrefix(text, "+")
	duration, err := parseDuration(length)
	switch {
	case err != nil:
		return Bound{}, notATime(text)
	case from == nil:
		return Bound{}, fmt.Errorf("%q is not a time: -%s means that long ago", text, length)
	case from.Kind != AtTimestamp:
		return Bound{}, fmt.Errorf("%q is relative to the start of the range, which must then be a time", text)
	}
	leap := leapDays(length, time.UnixMilli(from.Value), 1)
	return Bound{Kind: AtTimestamp, Value: from.Value + duration.Milliseconds() + leap.Milliseconds()}, nil
}

func notATime(text string) error { return fmt.Errorf("%q is not a time: try %s", text, TimeHelp) }

// ParseTime parses a time entered by a user: an absolute time as in ParseMoment, or a time relative to now. Days begin
// at midnight UTC. A time of day without a date, or a date without a year, means its most recent occurrence.
func ParseTime(text string, now time.Time) (time.Time, error) {
	words := strings.ToLower(strings.Join(strings.Fields(text), " "))
	if words == "now" {
		return now, nil
	}
	ago, relative := strings.CutPrefix(strings.TrimSpace(strings.TrimPrefix(words, "now")), "-")
	if !relative {
		ago, relative = strings.CutSuffix(words, "ago")
	}
	if relative && capitalM.MatchString(text) {
		return now, fmt.Errorf("%q is ambiguous: use m for minutes, or days for months, as in -180d", text)
	}
	if relative {
		duration, err := parseDuration(ago)
		return now.Add(-duration).Add(-leapDays(ago, now, -1)), err
	}
	today, clockOnly := now.UTC().Format(time.DateOnly), timeOfDay.MatchString(words)
	if clockOnly {
		words = "today " + words
	}
	words = strings.NewReplacer("today", today, "yesterday", now.UTC().Add(-day).Format(time.DateOnly)).Replace(words)
	if date := dayOfYear.FindString(words); date != "" && !hasYear.MatchString(words[len(date):]) {
		year := now.UTC().Year()
		if start, _ := ParseMoment(fmt.Sprint(date, " ", year)); start.After(now) {
			year--
		}
		words = fmt.Sprint(date, " ", year, words[len(date):])
	}
	moment, err := ParseMoment(words)
	switch {
	case err != nil:
		return moment, notATime(text)
	case clockOnly:
		// Shift moment into the last 24 hours. With a time zone, it may be a day off in either direction.
		return now.Add(-(now.Sub(moment) + 2*day) % day), nil
	}
	return moment, nil
}

// ParseMoment parses an absolute time: Unix milliseconds, or a format that FindTimeLayout recognizes, such as RFC 3339.
// The zone defaults to UTC.
func ParseMoment(text string) (time.Time, error) {
	if ms, err := strconv.ParseUint(text, 10, 63); err == nil {
		return time.UnixMilli(int64(ms)), nil
	}
	if moment, err := time.Parse(time.RFC3339Nano, text); err == nil { // fast path for the timestamps of JSON input
		return moment, nil
	}
	stamp := strings.TrimSuffix(strings.TrimSuffix(strings.ToUpper(text), " UTC"), " GMT")
	if layout, ok := FindTimeLayout(stamp); ok {
		return time.Parse(layout, stamp)
	}
	return time.Time{}, fmt.Errorf("%q is not a time: use Unix milliseconds, a date or RFC 3339, such as "+
		"2013-01-31T10:00:00Z", text)
}

// LooksLikeSeconds reports whether ms is probably in Unix seconds, like the output of date +%s. Such a value falls in
// early 1970 as milliseconds, but between 2001 and 2286 as seconds.
func LooksLikeSeconds(ms int64) bool { return ms >= 1e9 && ms < 1e10 }

// SecondsNote returns the warning for a timestamp for which LooksLikeSeconds is true.
func SecondsNote(ms int64) string {
	return fmt.Sprintf("timestamps are in milliseconds, so %d is %s; for %s use %d", ms,
		time.UnixMilli(ms).UTC().Format(time.DateOnly), time.Unix(ms, 0).UTC().Format(time.RFC3339), ms*1000)
}

// DigitsNote returns a warning about Unix milliseconds that look like seconds or like a date without separators, and
// otherwise "".
func DigitsNote(ms int64) string {
	digits := strconv.FormatInt(ms, 10)
	for _, layout := range []string{"2006", "200601", "20060102", "200601021504", "20060102150405"} {
		if meant, err := time.Parse(layout, digits); err == nil && meant.Year() >= 1900 && meant.Year() < 2100 {
			return fmt.Sprintf("timestamps are in milliseconds, so %d is %s; for the date use %s", ms,
				time.UnixMilli(ms).UTC().Format(time.RFC3339), strings.TrimSuffix(meant.Format(time.RFC3339), "T00:00:00Z"))
		}
	}
	if LooksLikeSeconds(ms) {
		return SecondsNote(ms)
	}
	return ""
}

// leapDays returns the time to add to the result of parseDuration, which counts a year as 365 days, so that the whole
// years at the start of duration become calendar years. The years are counted from the time from: forwards if direction
// is 1, and backwards if it is -1.
func leapDays(duration string, from time.Time, direction int) time.Duration {
	match := wholeYears.FindStringSubmatch(duration)
	if match == nil {
		return 0
	}
	years, _ := strconv.Atoi(match[1]) // parseDuration rejects a number that is too large
	to := from.UTC().AddDate(direction*years, 0, 0)
	if direction < 0 && to.Day() != from.UTC().Day() { // 29 February has become 1 March
		to = to.Add(-day)
	}
	return to.Sub(from).Abs() - time.Duration(years)*365*day
}

// parseDuration reads a duration whose years have 365 days. See leapDays.
func parseDuration(text string) (time.Duration, error) {
	duration, err := human.ParseWithoutLeapDays(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration: %w", text, err)
	}
	return duration, nil
}
