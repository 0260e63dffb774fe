package records

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// now is the moment at which the ranges of these tests are parsed.
var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func at(text string) int64 {
	moment, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		panic(err)
	}
	return moment.UnixMilli()
}

func TestOffsetRanges(t *testing.T) {
	start, end := Bound{Kind: AtStart}, Bound{Kind: AtEnd}
	offset := func(n int64) Bound { return Bound{Kind: AtOffset, Value: n} }
	moment := func(ms int64) Bound { return Bound{Kind: AtTimestamp, Value: ms} }
	for _, test := range []struct {
		text     string
		from, to Bound
		bounded  bool
	}{
		{"start", start, end, false},
		{"oldest", start, end, false},
		{"end", end, end, false},
		{"latest", end, end, false},
		{"47", offset(47), end, false},
		{"0", offset(0), end, false},
		{"9223372036854775807", offset(math.MaxInt64), end, false},
		{"+2", Bound{Kind: AfterStart, Value: 2}, end, false},
		{"-3", Bound{Kind: BeforeEnd, Value: 3}, end, false},
		{":", start, end, false},
		{":end", start, end, true},
		{":10", start, offset(10), true},
		{"5:", offset(5), end, false},
		{"5:10", offset(5), offset(10), true},
		{"5:5", offset(5), offset(5), true},
		{"5:+10", offset(5), Bound{Kind: AfterFrom, Value: 10}, true},
		{"-10:-3", Bound{Kind: BeforeEnd, Value: 10}, Bound{Kind: BeforeEnd, Value: 3}, true},
		{"start:end", start, end, true},
		{"@1357035300000", moment(1357035300000), end, false},
		{"@0", moment(0), end, false},
		{"@2013-01-31", moment(at("2013-01-31T00:00:00Z")), end, false},
		{"@2013-01-31T10:15:00Z", moment(at("2013-01-31T10:15:00Z")), end, false},
		{"@2013-01-31 10:15:00z", moment(at("2013-01-31T10:15:00Z")), end, false},
		{"@2013-01-31T10:15:00+0200:1h", moment(at("2013-01-31T08:15:00Z")), moment(at("2013-01-31T09:15:00Z")), true},
		{"@2013-01-31T10:15:00.250+02:00", moment(at("2013-01-31T08:15:00.25Z")), end, false},
		{"@2013-01-31T10:15:00Z:2013-02-01T00:00:00Z", moment(at("2013-01-31T10:15:00Z")),
			moment(at("2013-02-01T00:00:00Z")), true},
		{"@2013-01-31T10:15:00Z:90m", moment(at("2013-01-31T10:15:00Z")), moment(at("2013-01-31T11:45:00Z")), true},
		{"@2013-01-15:24h", moment(at("2013-01-15T00:00:00Z")), moment(at("2013-01-16T00:00:00Z")), true},
		{"@2013-01-15:+7d", moment(at("2013-01-15T00:00:00Z")), moment(at("2013-01-22T00:00:00Z")), true},
		{"@-1h", moment(now.Add(-time.Hour).UnixMilli()), end, false},
		{"@-2h:-1h", moment(now.Add(-2 * time.Hour).UnixMilli()), moment(now.Add(-time.Hour).UnixMilli()), true},
		{"@:-1h", start, moment(now.Add(-time.Hour).UnixMilli()), true},
		{"@-1h:", moment(now.Add(-time.Hour).UnixMilli()), end, false},
		{"@-1h:end", moment(now.Add(-time.Hour).UnixMilli()), end, true},
		{"@-1h:now", moment(now.Add(-time.Hour).UnixMilli()), moment(now.UnixMilli()), true},
		{"@start:now", start, moment(now.UnixMilli()), true},
		{"@1000:2000", moment(1000), moment(2000), true},
	} {
		got, err := ParseOffsetRange(test.text, now)
		if want := (OffsetRange{From: test.from, To: test.to, Bounded: test.bounded}); err != nil || got != want {
			t.Errorf("%q is %+v, error %v, want %+v", test.text, got, err, want)
		}
	}
}

func TestWrongOffsetRangesSayWhatIsWrong(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{"", "it is empty"},
		{"middle", "timestamps start with @"},
		{"1.5", "is not start, end"},
		{"--3", "is not start, end"},
		{"+", "is not start, end"},
		{"9223372036854775808", "is not start, end"},
		{"1:2:3", `"2:3" is not`},
		{"10:5", "it ends before it starts"},
		{"@", "a time is missing"},
		{"@tomorrow", "is not a time"},
		{"@1h", "-1h means that long ago"},
		{"@:1h", "must then be a time"},
		{"@2013-01-31T10:15:00Zjunk", `unexpected "junk" after a time`},
		{"@2013-01-31:2013-01-30", "it ends before it starts"},
		{"@--1h", "is not a duration"},
		{"@2013-13-01", "is not a time"},
	} {
		if got, err := ParseOffsetRange(test.text, now); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q is %+v, error %v, want %q", test.text, got, err, test.want)
		}
	}
}

// TestRangesAreExactOnEmptyAndFullTopics: a range becomes exactly the offsets that it names, never more.
func TestRangesAreExactOnEmptyAndFullTopics(t *testing.T) {
	full := PartitionBounds{LogStart: 0, End: 20, FromTime: 8, ToTime: 15}
	trimmed := PartitionBounds{LogStart: 12, End: 20, FromTime: 14, ToTime: 15}
	empty := PartitionBounds{LogStart: 7, End: 7, FromTime: 7, ToTime: 7}
	for _, test := range []struct {
		text                 string
		full, trimmed, empty string
	}{
		{"start", "0-20", "12-20", "7-7"},
		{"end", "20-20", "20-20", "7-7"},
		{":end", "0-20", "12-20", "7-7"},
		{"5:10", "5-10", "12-12", "7-7"},
		{"15:99", "15-20", "15-20", "7-7"},
		{"-3", "17-20", "17-20", "7-7"},
		{"-100", "0-20", "12-20", "7-7"},
		{"+2", "2-20", "14-20", "7-7"},
		{"+99", "20-20", "20-20", "7-7"},
		{"+9223372036854775807", "20-20", "20-20", "7-7"},
		{"5:+10", "5-15", "12-20", "7-7"},
		{"-10:-3", "10-17", "12-17", "7-7"},
		{"@:-1h", "0-15", "12-15", "7-7"},
		{"@-2h:-1h", "8-15", "14-15", "7-7"},
		{"@-2h", "8-20", "14-20", "7-7"},
	} {
		parsed, err := ParseOffsetRange(test.text, now)
		if err != nil {
			t.Fatal(err)
		}
		for _, log := range []struct {
			name   string
			bounds PartitionBounds
			want   string
		}{{"full", full, test.full}, {"trimmed", trimmed, test.trimmed}, {"empty", empty, test.empty}} {
			got := parsed.Resolve(log.bounds)
			if span := fmt.Sprintf("%d-%d", got.Start, got.End); span != log.want {
				t.Errorf("%s of the %s log is %s, want %s", test.text, log.name, span, log.want)
			}
		}
	}
}

func TestAnOffsetThatIsNotThereIsSaid(t *testing.T) {
	for _, test := range []struct {
		text, want string
	}{
		{"5", "offset 5 has been deleted: reading from the log start offset 12"},
		{"25", "offset 25 does not exist yet: the log ends at 20"},
		{"20", ""},
		{"12", ""},
		{"-100", ""},
		{"5:10", "the whole range has been deleted: the log start offset is 12"},
		{"5:12", "the whole range has been deleted: the log start offset is 12"},
		{":10", "the whole range has been deleted: the log start offset is 12"},
		{"5:13", "offset 5 has been deleted: reading from the log start offset 12"},
		{"5:+3", "offset 5 has been deleted: reading from the log start offset 12"},
		{"@2013-01-01:24h", "the whole range has been deleted: the log start offset is 12"},
		{"@2013-01-01", ""},
		{":end", ""},
	} {
		parsed, err := ParseOffsetRange(test.text, now)
		if err != nil {
			t.Fatal(err)
		}
		if got := parsed.Resolve(PartitionBounds{LogStart: 12, End: 20, FromTime: 12, ToTime: 12}).Note; got != test.want {
			t.Errorf("-o %s notes %q, want %q", test.text, got, test.want)
		}
	}
}

func TestAResolvedSpanLiesWithinItsLog(t *testing.T) {
	side := rapid.Custom(func(t *rapid.T) Bound {
		return Bound{Kind: BoundKind(rapid.IntRange(int(AtStart), int(AtTimestamp)).Draw(t, "kind")),
			Value: rapid.Int64Range(0, math.MaxInt64).Draw(t, "value")}
	})
	rapid.Check(t, func(t *rapid.T) {
		logStart := rapid.Int64Range(0, math.MaxInt64).Draw(t, "logStart")
		bounds := PartitionBounds{LogStart: logStart, End: rapid.Int64Range(logStart, math.MaxInt64).Draw(t, "end")}
		bounds.FromTime = rapid.Int64Range(logStart, bounds.End).Draw(t, "fromTime")
		bounds.ToTime = rapid.Int64Range(logStart, bounds.End).Draw(t, "toTime")
		got := OffsetRange{From: side.Draw(t, "from"), To: side.Draw(t, "to")}.Resolve(bounds)
		if got.Start < bounds.LogStart || got.End > bounds.End || got.Start > got.End {
			t.Fatalf("%+v is not within %+v", got, bounds)
		}
	})
}

func TestTimesThatLookLikeSecondsAreNoted(t *testing.T) {
	const note = "timestamps are in milliseconds, so 1700000000 is 1970-01-20; for 2023-11-14T22:13:20Z use 1700000000000"
	for text, want := range map[string]string{"@1700000000": note, "@0:1700000000": note, "@1700000000000": "", "@0": ""} {
		parsed, err := ParseOffsetRange(text, time.Time{})
		if got := parsed.Resolve(PartitionBounds{End: 20}).Note; err != nil || got != want {
			t.Errorf("-o %s notes %q, %v; want %q", text, got, err, want)
		}
	}
}
