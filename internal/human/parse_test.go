package human

import (
	"testing"
	"time"
)

func TestDurationsHaveOneValueEverywhere(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "010s": 10 * time.Second, "1h30m": 90 * time.Minute, "1h 30min": 90 * time.Minute,
		"1.5d": 36 * time.Hour, ".5s": 500 * time.Millisecond, "1.s": time.Second, "+2h": 2 * time.Hour,
		"2 w": 14 * day, "3 days ": 3 * day, "7D": 7 * day, "1 week 2 seconds": 7*day + 2*time.Second,
		"2000us": 2 * time.Millisecond, "1d3000µs": day + 3*time.Millisecond, "0ms": 0,
	} {
		flag, err1 := ParseDuration(text)
		relative, err2 := ParseWithoutLeapDays(text)
		ms, err3 := ParseDurationIn(text, time.Millisecond)
		if flag != want || relative != want || ms != want.Milliseconds() || err1 != nil || err2 != nil || err3 != nil {
			t.Errorf("%q: %v (%v), %v (%v) and %d ms (%v), want %v", text, flag, err1, relative, err2, ms, err3, want)
		}
	}
	for _, text := range []string{"", "+", "5", "h", "6M", "1h6M", "6mo", "1h30", "1,5d", "1e3", "1GiB", "-1d", "999999999y"} {
		_, err1 := ParseDuration(text)
		_, err2 := ParseWithoutLeapDays(text)
		if _, err3 := ParseDurationIn(text, time.Millisecond); err1 == nil || err2 == nil || err3 == nil {
			t.Errorf("%q is accepted: %v, %v, %v", text, err1, err2, err3)
		}
	}
}

func TestDurationsOfYearsIncludeLeapDays(t *testing.T) {
	for text, want := range map[string][2]time.Duration{
		"1y": {366 * day, 365 * day}, "4 years": {1461 * day, 1460 * day}, "7y1d": {2558 * day, 2556 * day},
	} {
		with, _ := ParseDuration(text)
		if without, _ := ParseWithoutLeapDays(text); with != want[0] || without != want[1] {
			t.Errorf("%s is %v, and %v without leap days", text, with, without)
		}
	}
	// A retention may be longer than a time.Duration.
	if ms, err := ParseDurationIn("1000y", time.Millisecond); ms != 365_250*day.Milliseconds() || err != nil {
		t.Errorf("1000y is %d ms: %v", ms, err)
	}
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "+5": 5, "7b": 7, "16k": 16 << 10, "16Ki": 16 << 10, "1 MB ": 1 << 20, "1.5GiB": 3 << 29, "2tb": 2 << 40,
		"1g512m": 3 << 29, "0.1b": 1,
	} {
		if got, err := ParseBytes(text); got != want || err != nil {
			t.Errorf("%q is %d (%v), want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "k", "-1", "-1k", "1.5", "1kk", "1é", "7d", "0x10", "9999999999g"} {
		if got, err := ParseBytes(text); err == nil {
			t.Errorf("%q is %d", text, got)
		}
	}
}
