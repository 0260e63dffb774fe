package jsonscan

import (
	"bytes"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// UnpairedSurrogate returns the first \uXXXX escape in text that is an unpaired UTF-16 surrogate, or "". text must be
// valid JSON. Some programs write such escapes for bytes that are not text, and Go's decoder would silently replace
// them with U+FFFD.
func UnpairedSurrogate(text []byte) string {
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return ""
		}
		text = text[at:]
		switch unit := escapedUnit(text); {
		case unit < 0:
			text = text[2:]
		case !utf16.IsSurrogate(unit):
			text = text[6:]
		case utf16.DecodeRune(unit, escapedUnit(text[6:])) == utf8.RuneError:
			return string(text[:6])
		default:
			text = text[12:]
		}
	}
}

// escapedUnit returns the UTF-16 code unit of a \uXXXX escape at the start of text, or -1 if there is no such escape.
func escapedUnit(text []byte) rune {
	if !bytes.HasPrefix(text, []byte(`\u`)) {
		return -1
	}
	unit, _ := strconv.ParseUint(string(text[2:6]), 16, 16) // valid JSON has four hex digits here
	return rune(unit)
}
