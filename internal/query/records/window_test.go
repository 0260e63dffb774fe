package records

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/query/skip"
)

func TestWindowTimesHaveOneGrammar(t *testing.T) {
	now := time.Date(2026, time.March, 10, 15, 0, 0, 0, time.UTC)
	for _, test := range []struct{ since, until, from, to string }{
		{"2026-03-01T14:00", "1h", "2026-03-01T14:00", "2026-03-01T15:00"},
		{"2026-03-01T14:00", "30m", "2026-03-01T14:00", "2026-03-01T14:30"},
		{"2026-03-01T14:00+02:00", "2026-03-01 14:00", "2026-03-01T12:00", "2026-03-01T14:00"},
		{"2026-03-01T23:00Z", "1:30", "2026-03-01T23:00", "2026-03-02T01:30"},
		{"2026/3/1", "1w1d", "2026-03-01T00:00", "2026-03-09T00:00"},
		{"14.1.2013", "Jan 14, 2013, 19:15:00 UTC", "2013-01-14T00:00", "2013-01-14T19:15"},
		{"Aug 3", "14 January 9:05", "2025-08-03T00:00", "2026-01-14T09:05"},
		{"yesterday", "today", "2026-03-09T00:00", "2026-03-10T00:00"},
		{"yesterday 8:00", "now", "2026-03-09T08:00", "2026-03-10T15:00"},
		{"3 days ago", "now-1h30m", "2026-03-07T15:00", "2026-03-10T13:30"},
		{"-7y", "3 years 1 day ago", "2019-03-10T15:00", "2023-03-09T15:00"},
		{"2026-02", "2026/3", "2026-02-01T00:00", "2026-03-01T00:00"},
		{"dec 2025", "February 2026", "2025-12-01T00:00", "2026-02-01T00:00"},
		{"2024-01", "1 Year", "2024-01-01T00:00", "2025-01-01T00:00"},
		{"2024-01-01", "1y", "2024-01-01T00:00", "2025-01-01T00:00"},
		{"0", "60000", "1970-01-01T00:00", "1970-01-01T00:01"},
	} {
		from, to := at(test.from+":00Z"), at(test.to+":00Z")
		window, err := ParseWindow(test.since, test.until, "0", now)
		if err != nil || window.Contains(from-1) || !window.Contains(from) || !window.Contains(to-1) || window.Contains(to) {
			t.Errorf("%v: %v, %v", test, window, err)
		}
		var stored Window
		if text, err := json.Marshal(window); err != nil || json.Unmarshal(text, &stored) != nil || stored != window {
			t.Errorf("%v comes back from JSON as %v", window, stored)
		}
		offsets, err := ParseOffsetRange("@"+test.since+":"+test.until, now)
		if err != nil || offsets.From.Value != from || offsets.To.Value != to {
			t.Errorf("%v as a range: %+v, %v", test, offsets, err)
		}
	}
	for text, want := range map[string]string{"9:05": "2026-03-10T09:05:00Z", "4:05 pm": "2026-03-09T16:05:00Z"} {
		if got, err := ParseTime(text, now); err != nil || got.UnixMilli() != at(want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestWindowYearBeforeALeapDayIsWhole(t *testing.T) {
	got, err := ParseTime("-1y", time.UnixMilli(at("2028-02-29T12:00:00Z")))
	if err != nil || got.UnixMilli() != at("2027-02-28T12:00:00Z") {
		t.Errorf("%v, %v", got, err)
	}
}

func TestWindowRejectsMistakes(t *testing.T) {
	for given, want := range map[[3]string]string{
		{"2026-13"}: "is not a time", {"2026-03T10:00"}: "is not a time",
		{"soon"}: "is not a time", {"1/2/2026"}: "is not a time", {"end"}: "is not a time", {"2h"}: "-2h means",
		{"1700000000000000"}: "in the year", {"-999999w"}: "not a duration", {"today", "today"}: "is empty",
		{"", "1h"}: "must then be a time", {"-1h", "", "1m"}: "add --until", {"", "now", "-1m"}: "not a duration",
	} {
		if _, err := ParseWindow(given[0], given[1], given[2], now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", given, err, want)
		}
	}
}

// kafkaLog has a timestamp for each offset, and knows nothing about segments.
type kafkaLog []int64

func (l kafkaLog) ListOffset(_ context.Context, timestamp int64, _ *skip.Query) (int64, skip.List, error) {
	if timestamp == latest {
		return int64(len(l)), nil, nil
	}
	return int64(slices.IndexFunc(l, func(ms int64) bool { return ms >= timestamp })), nil, nil
}

func (l kafkaLog) Timestamps(_ context.Context, from, to int64, visit func(int64) error) (err error) {
	for ; from < to && err == nil; from++ {
		err = visit(l[from])
	}
	return err
}

func TestWindowReadsOtherClustersToTheEndUnlessLatenessIsLimited(t *testing.T) {
	for _, test := range []struct {
		log      kafkaLog
		lateness string
		from, to int64
	}{
		{kafkaLog{5, 10, 24, 19, 25, 30}, "", 1, 6},
		{kafkaLog{5, 10, 24, 19, 25, 30}, "5ms", 1, 4},
		{kafkaLog{5, 10, 99, 11, 25, 30}, "5ms", 1, 6}, // a fast clock
		{kafkaLog{5, 6}, "5ms", 2, 2},
	} {
		window, _ := ParseWindow("10", "20", test.lateness, now)
		skips, err := window.Skips(t.Context(), test.log)
		if want := (skip.List{}).Add(0, test.from).Add(test.to, int64(len(test.log))); err != nil || !slices.Equal(skips.List, want) {
			t.Errorf("%+v: skips %v, %v", test, skips, err)
		}
	}
}
