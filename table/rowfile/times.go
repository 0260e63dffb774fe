package rowfile

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/query/records"
)

// Times parses the timestamps of a column. It caches the last matching layout, so each goroutine needs its own copy.
type Times struct {
	zone   *time.Location
	format string        // the format passed to NewTimes; empty accepts any unambiguous format
	unit   time.Duration // the unit of numeric times if format names one, or else 0
	layout string
}

const spreadsheetDay = 24 * time.Hour

// NewTimes returns a parser for format, which is a strftime pattern, a unit such as "unix-ms", or empty to detect the
// format. zone applies to times that do not specify one.
func NewTimes(format string, zone *time.Location) (Times, error) {
	t := Times{zone: zone, format: format, unit: map[string]time.Duration{
		"unix": time.Second, "unix-ms": time.Millisecond, "unix-us": time.Microsecond, "unix-ns": time.Nanosecond,
		"excel": spreadsheetDay,
	}[format]}
	if format == "" || t.unit != 0 {
		return t, nil
	}
	// Go accepts fractional seconds even if the layout has none.
	t.layout = strings.NewReplacer(".%f", "", ",%f", "", "%m%d", "0102", "%d%m", "0201", "%M%S", "0405",
		"%Y", "2006", "%y", "06", "%m", "1", "_%d", "_02", "%d", "2", "%e", "_2", "%j", "002", "%b", "Jan", "%B", "January",
		"%a", "Mon", "%A", "Monday", "%H", "15", "%I", "3", "%M", "04", "%S", "05", "%p", "PM", "%z", "Z0700",
		"%F", time.DateOnly, "%T", time.TimeOnly).Replace(format)
	if strings.Contains(t.layout, "%") || !strings.Contains(t.layout, "06") || strings.ContainsAny(format, "0123456789") {
		return t, fmt.Errorf("invalid format %q: use unix, unix-ms, unix-us, unix-ns, excel, or a pattern with a year, "+
			"made of %s",
			format, "%Y %y %m %b %B %d %e %j %a %A %H %I %p %M %S .%f %z %F %T")
	}
	return t, nil
}

// Parse parses text as a time in the format passed to NewTimes.
func (t *Times) Parse(text []byte) (time.Time, error) {
	text = bytes.TrimSpace(text)
	var moment time.Time
	var err error
	switch {
	case t.format == "" && jsonscan.ByteAt(text, len(text)-1) == 'Z' && moment.UnmarshalText(text) == nil:
	case t.unit != 0 || t.format == "" && jsonscan.SkipNumber(text, 0) == len(text):
		moment, err = t.parseNumber(string(text))
	case t.format == "":
		moment, err = t.parseAny(string(text))
	default:
		if moment, err = time.ParseInLocation(t.layout, string(text), t.zone); err != nil {
			moment, err = time.ParseInLocation(strings.Replace(t.layout, "Z0700", "Z07:00", 1), string(text), t.zone)
		}
	}
	switch {
	case err == nil:
		return moment, nil
	case t.format != "":
		return moment, fmt.Errorf("%.60q does not match --time-format '%s'", text, t.format)
	}
	return moment, fmt.Errorf("%.60q %w", text, err)
}

var errNoTime = errors.New("is not a time in a known format: describe it, as in --time-format '%d.%m.%y %H:%M'")

func (t *Times) parseNumber(text string) (time.Time, error) {
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return time.Time{}, errNoTime
	}
	unit := t.unit
	if unit == 0 {
		// Try YYYYMMDD[hhmm[ss]] first. As Unix times, such numbers would lie before 1977 or after 2500.
		if n := len(text); (n == 8 || n == 12 || n == 14) && (text[:2] == "19" || text[:2] == "20") {
			if moment, err := time.ParseInLocation("20060102150405"[:n], text, t.zone); err == nil {
				return moment, nil
			}
		}
		if number < 1e8 {
			return time.Time{}, errors.New("could be days or seconds: use --time-format excel, unix or unix-ms")
		}
		unit = time.Second
		for limit := 1e11; number >= limit && unit > time.Nanosecond; limit *= 1000 {
			unit /= 1000
		}
	}
	nanoseconds := number * float64(unit)
	if math.IsNaN(number) || math.Abs(nanoseconds) >= math.MaxInt64 {
		return time.Time{}, errNoTime
	}
	if unit == spreadsheetDay {
		ms := int64(math.Round(nanoseconds / 1e6))
		return time.Date(1899, time.December, 30, 0, int(ms/60_000), int(ms/1000%60), int(ms%1000)*1e6, t.zone), nil
	}
	if exact, err := strconv.ParseInt(text, 10, 64); err == nil {
		return time.Unix(0, exact*int64(unit)), nil
	}
	return time.UnixMicro(int64(math.Round(nanoseconds / 1e3))), nil
}

func (t *Times) parseAny(text string) (time.Time, error) {
	text, zone := strings.ToUpper(text), t.zone
	// Other zone names are ambiguous: CST and IST each have three meanings.
	if strings.HasSuffix(text, " UTC") || strings.HasSuffix(text, " GMT") {
		text, zone = text[:len(text)-len(" UTC")], time.UTC
	}
	moment, err := time.ParseInLocation(t.layout, text, zone)
	if err == nil && t.layout != "" {
		return moment, nil
	}
	if layout, ok := records.FindTimeLayout(text); ok {
		t.layout = layout
		return time.ParseInLocation(layout, text, zone)
	}
	if at := strings.IndexAny(text, "/-"); (at == 1 || at == 2) && len(text) > at+1 && isDigit(text[at+1]) {
		return moment, errors.New(strings.ReplaceAll("is ambiguous, because some countries write the day first and others "+
			"the month: use --time-format, such as '%d/%m/%Y' or '%m/%d/%Y %H:%M'", "/", text[at:at+1]))
	}
	return moment, errNoTime
}

func isDigit(c byte) bool { return c-'0' <= 9 }
