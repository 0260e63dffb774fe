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
func unquote(raw []byte) []byte {
	const unitEscape = len(`\u0000`)
	unitOf := func(escape []byte) rune {
		unit, _ := strconv.ParseUint(string(escape[2:unitEscape]), 16, 16) // already validated
		return rune(unit)
	}
	rest := raw[1 : len(raw)-1 : len(raw)-1]
	at := bytes.IndexByte(rest, '\\')
	if at < 0 {
		return rest
	}
	plain := make([]byte, 0, len(rest))
	for ; at >= 0; at = bytes.IndexByte(rest, '\\') {
		plain, rest = append(plain, rest[:at]...), rest[at:]
		if short := strings.IndexByte(`"\/bfnrt`, rest[1]); short >= 0 {
			plain, rest = append(plain, "\"\\/\b\f\n\r\t"[short]), rest[2:]
			continue
		}
		letter := unitOf(rest)
		if rest = rest[unitEscape:]; utf16.IsSurrogate(letter) && bytes.HasPrefix(rest, []byte(`\u`)) {
			letter, rest = utf16.DecodeRune(letter, unitOf(rest)), rest[unitEscape:]
		}
		plain = utf8.AppendRune(plain, letter)
	}
	return append(plain, rest...)
}
