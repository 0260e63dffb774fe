package columns

import (
	"bytes"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

// escape decodes the JSON escape sequence at the start of text. size is its length, or 0 if there is no valid one.
func escape(text []byte) (r rune, size int) {
	if len(text) < 2 || text[0] != '\\' {
		return 0, 0
	}
	if i := strings.IndexByte(`"\/bfnrt`, text[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 2
	}
	const long = len(`\u0000`)
	if text[1] != 'u' || len(text) < long {
		return 0, 0
	}
	code, err := strconv.ParseUint(string(text[2:long]), 16, 16)
	if err != nil {
		return 0, 0
	}
	return rune(code), long
}

// unescape appends the decoded form of a scanned string. It fails on an unpaired surrogate, which UTF-8 cannot
// encode.
func unescape(dst, text []byte) ([]byte, bool) {
	for {
		plain := bytes.IndexByte(text, '\\')
		if plain < 0 {
			return append(dst, text...), true
		}
		r, size := escape(text[plain:])
		dst, text = append(dst, text[:plain]...), text[plain+size:]
		if utf16.IsSurrogate(r) {
			low, size := escape(text)
			if r, text = utf16.DecodeRune(r, low), text[size:]; r == utf8.RuneError {
				return dst, false
			}
		}
		dst = utf8.AppendRune(dst, r)
	}
}

// safeDigits is the most digits that always fit into an int64.
const safeDigits = 18

// parseLong parses a valid JSON number as an int64. It accepts a zero fraction, as in 5.0, but no exponent. whole must
// be true if text has neither fraction nor exponent.
func parseLong(text []byte, whole bool) (n int64, fits bool) {
	if !whole {
		if text, whole = bytes.CutSuffix(bytes.TrimRight(text, "0"), []byte(".")); !whole {
			return 0, false
		}
	}
	if len(text) > safeDigits {
		n, err := strconv.ParseInt(string(text), 10, 64)
		return n, err == nil
	}
	sign := int64(1)
	for _, c := range text {
		if c == '-' {
			sign = -1
		} else {
			n = n*10 + int64(c-'0')
		}
	}
	return sign * n, true
}

// parseDouble parses a valid JSON number as a float64. It returns false for an integer beyond ±2⁵³, for more than 17
// significant digits, and on overflow or underflow. whole must be true if text has neither fraction nor exponent.
func parseDouble(text []byte, whole bool) (float64, bool) {
	const exactIntegers, mostDigits = 1 << 53, 17
	if whole {
		n, fits := parseLong(text, whole)
		return float64(n), fits && -exactIntegers <= n && n <= exactIntegers
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil || f != 0 && len(text) <= mostDigits {
		return f, err == nil
	}
	if exponent := bytes.IndexAny(text, "eE"); exponent >= 0 {
		text = text[:exponent]
	}
	text = bytes.Trim(text, "-0.")
	digits := len(text) - bytes.Count(text, []byte("."))
	return f, digits == 0 || f != 0 && digits <= mostDigits
}

// parseTime parses an RFC 3339 timestamp, and truncates it to Unix microseconds.
func parseTime(text []byte) (micros int64, fits bool) {
	if len(text) < len("2006-01-02T15:04:05Z") || len(text) > len(time.RFC3339Nano) || text[len(time.DateOnly)] != 'T' {
		return 0, false
	}
	var t time.Time
	if t.UnmarshalText(text) != nil {
		return 0, false
	}
	return t.UnixMicro(), true
}

// isFinerThanMicros reports whether an RFC 3339 timestamp has non-zero digits beyond microseconds, which parseTime
// drops.
func isFinerThanMicros(text []byte) bool {
	const fraction, micros = len("2006-01-02T15:04:05."), len("2006-01-02T15:04:05.000000")
	if len(text) <= micros+1 {
		return false
	}
	end := jsonscan.SkipDigits(text, fraction)
	return end > micros && len(bytes.TrimLeft(text[micros:end], "0")) > 0
}

// clock parses a column's timestamps. It caches the last date, which consecutive values usually share.
type clock struct {
	date     [len("2006-01-02T")]byte
	midnight int64 // the start of date in UTC, in Unix microseconds
}

// parse is like parseTime, but uses the cached date.
func (c *clock) parse(text []byte) (micros int64, fits bool) {
	since, plain := sinceMidnight(text[min(len(c.date), len(text)):])
	if plain && string(text[:len(c.date)]) == string(c.date[:]) {
		return c.midnight + since, true
	}
	if micros, fits = parseTime(text); fits && plain {
		copy(c.date[:], text)
		c.midnight = micros - since
	}
	return micros, fits
}

// sinceMidnight parses a time of the form 15:04:05Z, with up to six fractional digits, into microseconds since
// midnight. plain is false for any other form.
func sinceMidnight(text []byte) (micros int64, plain bool) {
	const highest = "29:59:59.999999"
	last := len(text) - 1
	if last < len(time.TimeOnly) || last > len(highest) || text[last] != 'Z' || text[last-1] == '.' {
		return 0, false
	}
	for i, c := range text[:last] {
		if c != highest[i] && (c < '0' || c > highest[i] || microsOfDigit[i] == 0) {
			return 0, false
		}
		micros += int64(c-'0') * microsOfDigit[i]
	}
	return micros, micros < (24 * time.Hour).Microseconds()
}

// microsOfDigit is the weight, in microseconds, of each position in 15:04:05.000000.
var microsOfDigit = [...]int64{36000e6, 3600e6, 0, 600e6, 60e6, 0, 10e6, 1e6, 0, 1e5, 1e4, 1e3, 100, 10, 1}
