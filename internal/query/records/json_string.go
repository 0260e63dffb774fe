package records

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// unquote returns the content of a valid JSON string, which may alias it and is never nil. Unlike encoding/json, it
// keeps bytes that are not UTF-8.
func unquote(raw []byte) []byte { return unescapeJSON(raw[1:len(raw)-1:len(raw)-1], false) }

// unescapeJSON replaces the escapes in a part of valid JSON with their characters. With keepRequired, it keeps those
// that JSON cannot do without.
func unescapeJSON(rest []byte, keepRequired bool) []byte {
	const unitEscape, escapes, escaped = len(`\u0000`), `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	unitOf := func(escape []byte) rune {
		unit, _ := strconv.ParseUint(string(escape[2:unitEscape]), 16, 16) // already validated
		return rune(unit)
	}
	at := bytes.IndexByte(rest, '\\')
	if at < 0 {
		return rest
	}
	plain := make([]byte, 0, len(rest))
	for ; at >= 0; at = bytes.IndexByte(rest, '\\') {
		plain, rest = append(plain, rest[:at]...), rest[at:]
		var letter rune
		if short := strings.IndexByte(escapes, rest[1]); short >= 0 {
			letter, rest = rune(escaped[short]), rest[2:]
		} else {
			letter, rest = unitOf(rest), rest[unitEscape:]
		}
		if utf16.IsSurrogate(letter) && bytes.HasPrefix(rest, []byte(`\u`)) {
			letter, rest = utf16.DecodeRune(letter, unitOf(rest)), rest[unitEscape:]
		}
		if short := strings.IndexRune(escaped, letter); keepRequired && short >= 0 && letter != '/' {
			plain, letter = append(plain, '\\'), rune(escapes[short])
		}
		plain = utf8.AppendRune(plain, letter)
	}
	return append(plain, rest...)
}
