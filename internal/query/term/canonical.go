package term

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

// The canonical form of a key or a header is its bytes. That of a field is text, as docs/internals/format.md describes.

// AppendCanonical appends the canonical form of a value that a user wrote, without quotes or escapes. For a field, 42
// and 42.0 give the same bytes, which are also those of the number 42 and of the text "42" in a record.
func (t Term) AppendCanonical(dst, text []byte) []byte {
	if t.IsField() {
		dst, _ = appendText(dst, text)
		return dst
	}
	return append(dst, text...)
}

// AppendTyped appends the canonical form of a field's value that has a type, such as a constant of an expression or a
// cell of a table. It accepts text, booleans, integers, floats, a json.Number for a decimal, a time.Time for a date or
// a timestamp, and a [16]byte for a UUID. It returns false for anything else, and for a float that is not finite.
func AppendTyped(dst []byte, value any) (_ []byte, ok bool) {
	switch value := value.(type) {
	case string:
		dst, _ = appendText(dst, []byte(value))
	case bool, int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		dst = fmt.Append(dst, value)
	case float32:
		return appendFloat(dst, float64(value), 32)
	case float64:
		return appendFloat(dst, value, 64)
	case json.Number:
		if jsonscan.SkipNumber([]byte(value), 0) != len(value) {
			return dst, false
		}
		dst, _ = appendNumber(dst, []byte(value))
	case time.Time:
		dst = appendTime(dst, value)
	case [16]byte:
		dst = fmt.Appendf(dst, "%x-%x-%x-%x-%x", value[:4], value[4:6], value[6:8], value[8:10], value[10:])
	default:
		return dst, false
	}
	return dst, true
}

func appendFloat(dst []byte, number float64, bits int) (_ []byte, finite bool) {
	if math.IsNaN(number) || math.IsInf(number, 0) {
		return dst, false
	}
	dst, _ = appendNumber(dst, strconv.AppendFloat(nil, number, 'e', -1, bits))
	return dst, true
}

// appendText appends the canonical form of text. Text with an exponent or a leading zero is no number, because ids such
// as 007 and 0e12 must differ from 7 and 0.
func appendText(dst, text []byte) ([]byte, Traits) {
	switch {
	case isUUID(text):
		for _, c := range text {
			dst = append(dst, c|' ') // lowers a letter, and leaves digits and hyphens
		}
		return dst, 0
	case len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-':
		return appendDated(dst, text)
	case jsonscan.SkipNumber(text, 0) == len(text) && !bytes.ContainsAny(text, "eE"):
		dst, _ = appendNumber(dst, text)
		return dst, 0
	}
	return append(dst, text...), 0
}

// HasFraction reports whether text is a number that is not whole. Its canonical form can be that of another id, as 3.1
// is for 3.10.
func HasFraction(text []byte) bool {
	if jsonscan.SkipNumber(text, 0) != len(text) {
		return false
	}
	_, fraction, _ := bytes.Cut(text, []byte("."))
	return len(bytes.TrimRight(fraction, "0")) > 0
}

func isUUID(text []byte) bool {
	const layout = "00000000-0000-0000-0000-000000000000"
	if len(text) != len(layout) {
		return false
	}
	for i, c := range text {
		if isHex := c-'0' <= 9 || (c|' ')-'a' <= 'f'-'a'; layout[i] == '-' && c != '-' || layout[i] != '-' && !isHex {
			return false
		}
	}
	return true
}

// appendDated appends text that starts like a date. A time in RFC 3339, also with a space or without a zone, is
// converted to UTC.
func appendDated(dst, text []byte) ([]byte, Traits) {
	const date, seconds, longest = len(time.DateOnly), len(time.DateTime), len(time.RFC3339Nano)
	if len(text) == date {
		return append(dst, text...), 0
	}
	if len(text) >= seconds && len(text) <= longest && (text[date] == 'T' || text[date] == ' ') && text[16] == ':' {
		stamp := append(dst, text...) //nolint:gocritic // scratch space
		stamp[len(dst)+date] = 'T'
		if !bytes.ContainsAny(text[seconds:], "Z+-") {
			stamp = append(stamp, 'Z')
		}
		var moment time.Time
		if dst = stamp[:len(dst)]; moment.UnmarshalText(stamp[len(dst):]) == nil {
			return appendTime(dst, moment), 0
		}
	}
	return append(dst, text...), OddTime
}

// appendTime appends a time in UTC, and midnight as a date.
func appendTime(dst []byte, moment time.Time) []byte {
	return bytes.TrimSuffix(moment.UTC().AppendFormat(dst, time.RFC3339Nano), []byte("T00:00:00Z"))
}

// appendNumber appends a valid JSON number without an exponent and without needless zeros, and keeps all its digits.
func appendNumber(dst, number []byte) (_ []byte, traits Traits) {
	// A double holds any number of exactDigits digits, and 64 bits any integer of integerDigits. A number whose point is
	// beyond maxShift is left as it is, so that a short number cannot become long.
	const exactDigits, integerDigits, smallest, maxShift = 15, 18, -300, 400
	unsigned, negative := bytes.CutPrefix(number, []byte("-"))
	whole := jsonscan.SkipDigits(unsigned, 0)
	if whole == len(unsigned) && unsigned[0] != '0' {
		if whole > integerDigits && !fits64Bits(unsigned, negative) {
			traits = Inexact
		}
		return append(dst, number...), traits
	}
	start, point := len(dst), whole
	if at := bytes.IndexAny(unsigned, "eE"); at >= 0 {
		shift, _ := strconv.ParseInt(string(unsigned[at+1:]), 10, 24) // saturates
		unsigned, point = unsigned[:at], point+int(shift)
	}
	dst = append(append(dst, unsigned[:whole]...), unsigned[min(whole+1, len(unsigned)):]...)
	digits := bytes.TrimLeft(dst[start:], "0")
	point -= len(dst) - start - len(digits)
	if digits = bytes.TrimRight(digits, "0"); len(digits) == 0 {
		return append(dst[:start], '0'), 0
	}
	if len(digits) > exactDigits || point > exactDigits || point < smallest {
		traits = Inexact
	}
	if point > maxShift || point < -maxShift {
		return append(dst[:start], number...), traits
	}
	scratchEnd := len(dst)
	if negative {
		dst = append(dst, '-')
	}
	dst = appendPlaces(dst, digits, point)
	return append(dst[:start], dst[scratchEnd:]...), traits
}

func fits64Bits(digits []byte, negative bool) bool {
	most := "18446744073709551615"
	if negative {
		most = "9223372036854775808"
	}
	return len(digits) < len(most) || len(digits) == len(most) && string(digits) <= most
}

// appendPlaces appends the number 0.digits × 10^point.
func appendPlaces(dst, digits []byte, point int) []byte {
	for i := min(point-1, 0); i < max(point, len(digits)); i++ {
		if i == point {
			dst = append(dst, '.')
		}
		if i >= 0 && i < len(digits) {
			dst = append(dst, digits[i])
		} else {
			dst = append(dst, '0')
		}
	}
	return dst
}

// appendUnescaped appends the content of a valid JSON string, given without its quotes. Unlike jsonscan.Unquote, it
// does not allocate.
func appendUnescaped(dst, text []byte) []byte {
	const escapes, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	for {
		plain, rest, found := bytes.Cut(text, []byte(`\`))
		dst = append(dst, plain...)
		if !found {
			return dst
		}
		if rest[0] != 'u' {
			dst, text = append(dst, meanings[bytes.IndexByte([]byte(escapes), rest[0])]), rest[1:]
			continue
		}
		char := hexRune(rest[1:])
		if text = rest[5:]; bytes.HasPrefix(text, []byte(`\u`)) {
			if pair := utf16.DecodeRune(char, hexRune(text[2:])); pair != utf8.RuneError {
				char, text = pair, text[6:]
			}
		}
		dst = utf8.AppendRune(dst, char)
	}
}

func hexRune(digits []byte) rune {
	number, _ := strconv.ParseUint(string(digits[:4]), 16, 16) // the JSON is valid
	return rune(number)
}
