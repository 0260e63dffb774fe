package rowfile

import (
	"strings"
	"testing"
	"time"
)

func TestTimesAreReadOrTheDoubtIsNamed(t *testing.T) {
	const moment, day = "2013-03-04T15:04:05Z", "2013-03-03T23:00:00Z"
	zone := time.FixedZone("", 3600)
	for format, cases := range map[string]map[string][]string{
		"": {
			moment: {moment, "2013-03-04 15:04:05Z", "2013-03-04t15:04:05z", "2013-03-04 16:04:05", "2013-03-04T20:34:05+05:30",
				"2013-03-04T10:04:05-0500", "2013-03-04 15:04:05+00", "2013-03-04 15:04:05 UTC", "2013/03/04 4:04:05 pm",
				"4.3.2013 16:04:05", "04/Mar/2013:15:04:05 +0000", "Mon, 04 Mar 2013 15:04:05 GMT", "20130304T150405Z",
				"Mon Mar 04 15:04:05 +0000 2013", "20130304160405", "1362409445", "1362409445000", "1362409445000000",
				"1362409445000000000", "1.362409445E9"},
			"2013-03-04T15:04:05.123Z": {"1362409445.123", "2013-03-04 16:04:05,123"},
			day:                        {"2013-03-04", "20130304", "04.03.2013", "4 Mar 2013", "March 4, 2013", "04-MAR-2013", "2013年3月4日"},
			"the day first":            {"03/04/2013", "1/31/2013", "03-04-2013"},
			"--time-format excel":      {"41337", "0"},
			"not a time":               {"2013-02-30", "2013-03-04 15:04:05 CST", "soon", "1e99", " "},
		},
		"%d/%m/%Y":             {day: {"04/03/2013", "4/3/2013"}, "does not match": {"1/31/2013"}},
		"%m/%d/%y %I:%M:%S %p": {moment: {"3/4/13 4:04:05 PM"}},
		"%Y%m%d %T.%f%z":       {moment: {"20130304 17:04:05.000+02:00", "20130304 17:04:05+0200"}},
		"excel":                {day: {"41337"}, moment: {"41337.669502315"}},
		"unix-ms":              {"1969-12-31T23:59:59Z": {"-1000"}, "does not match": {"NaN"}},
	} {
		times, err := NewTimes(format, zone)
		if err != nil {
			t.Fatal(err)
		}
		for want, texts := range cases {
			for _, text := range texts {
				parsed, err := times.Parse([]byte(text))
				if got := parsed.UTC().Format(time.RFC3339Nano); err == nil && got != want ||
					err != nil && (isDigit(want[0]) || !strings.Contains(err.Error(), want)) {
					t.Errorf("%q as %q: %s, %v; want %s", text, format, got, err, want)
				}
			}
		}
	}
	for _, format := range []string{"dd/MM/yyyy", "%Y %Q", "%H:%M"} {
		if _, err := NewTimes(format, zone); err == nil {
			t.Errorf("%q is taken for a format", format)
		}
	}
}
