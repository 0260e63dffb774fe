package tablefile

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"
)

// The functions of this file check and write JSON without allocating, several times as fast as encoding/json. Those
// that skip return the position behind what begins at a position, or invalid.
const invalid = -1

// maxDepth is that of encoding/json, which explains what is refused here.
const maxDepth = 10000

func isJSON(text []byte) bool {
	text = bytes.TrimSpace(text)
	return skipValue(text, 0, 0) == len(text)
}

func skipValue(text []byte, at, depth int) int {
	switch byteAt(text, at) {
	case '"':
		return skipString(text, at)
	case '{':
		return skipObject(text, at, depth+1, nil)
	case '[':
		return skipArray(text, at, depth+1)
	case 't':
		return skipWord(text, at, "true")
	case 'f':
		return skipWord(text, at, "false")
	case 'n':
		return skipWord(text, at, "null")
	}
	return skipNumber(text, at)
}

// byteAt is 0 outside the text, so that invalid is passed on.
func byteAt(text []byte, at int) byte {
	if uint(at) < uint(len(text)) {
		return text[at]
	}
	return 0
}

func skipSpace(text []byte, at int) int {
	for {
		if c := byteAt(text, at); c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return at
		}
		at++
	}
}

func skipWord(text []byte, at int, word string) int {
	if end := at + len(word); end <= len(text) && string(text[at:end]) == word {
		return end
	}
	return invalid
}

// skipObject shows each member to visit, if that is not nil. Names have their quotes.
func skipObject(text []byte, at, depth int, visit func(name, value []byte)) int {
	if at = skipSpace(text, at+1); byteAt(text, at) == '}' {
		return at + 1
	}
	for depth <= maxDepth && byteAt(text, at) == '"' {
		nameEnd := skipString(text, at)
		colon := skipSpace(text, nameEnd)
		if byteAt(text, colon) != ':' {
			break
		}
		start := skipSpace(text, colon+1)
		end := skipValue(text, start, depth)
		if visit != nil && end != invalid {
			visit(text[at:nameEnd], text[start:end])
		}
		switch at = skipSpace(text, end); byteAt(text, at) {
		case '}':
			return at + 1
		case ',':
			at = skipSpace(text, at+1)
		default:
			return invalid
		}
	}
	return invalid
}

func skipArray(text []byte, at, depth int) int {
	if at = skipSpace(text, at+1); byteAt(text, at) == ']' {
		return at + 1
	}
	for depth <= maxDepth {
		switch at = skipSpace(text, skipValue(text, at, depth)); byteAt(text, at) {
		case ']':
			return at + 1
		case ',':
			at = skipSpace(text, at+1)
		default:
			return invalid
		}
	}
	return invalid
}

func skipString(text []byte, at int) int {
	for at++; ; {
		at = skipPlain(text, at)
		switch c := byteAt(text, at); {
		case c == '"':
			return at + 1
		case c != '\\':
			return invalid
		case strings.IndexByte(`"\/bfnrt`, byteAt(text, at+1)) >= 0:
			at += 2
		case byteAt(text, at+1) == 'u' && at+6 <= len(text) &&
			len(bytes.TrimLeft(text[at+2:at+6], "0123456789abcdefABCDEF")) == 0:
			at += 6
		default:
			return invalid
		}
	}
}

// skipPlain passes the bytes that a string holds without an escape, eight at a time.
func skipPlain(text []byte, at int) int {
	const ones, signs = 0x0101010101010101, 0x8080808080808080
	for ; at+8 <= len(text); at += 8 {
		word := binary.LittleEndian.Uint64(text[at : at+8])
		// A subtraction borrows in a byte that is below a space, or that the exclusive or has made zero.
		found := ((word - ones*' ') | ((word ^ ones*'"') - ones) | ((word ^ ones*'\\') - ones)) &^ word & signs
		if found != 0 {
			return at + bits.TrailingZeros64(found)/8
		}
	}
	for at < len(text) && text[at] >= ' ' && text[at] != '"' && text[at] != '\\' {
		at++
	}
	return at
}

func skipNumber(text []byte, at int) int {
	if byteAt(text, at) == '-' {
		at++
	}
	if byteAt(text, at) == '0' {
		at++
	} else {
		at = skipDigits(text, at)
	}
	if byteAt(text, at) == '.' {
		at = skipDigits(text, at+1)
	}
	if c := byteAt(text, at); c == 'e' || c == 'E' {
		if at++; byteAt(text, at) == '+' || byteAt(text, at) == '-' {
			at++
		}
		at = skipDigits(text, at)
	}
	return at
}

func skipDigits(text []byte, at int) int {
	end := at
	for isDigit(byteAt(text, end)) {
		end++
	}
	if end == at {
		return invalid
	}
	return end
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// appendString appends UTF-8 as a string of JSON.
func appendString(dst, text []byte) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for {
		plain := skipPlain(text, 0)
		if dst = append(dst, text[:plain]...); plain == len(text) {
			return append(dst, '"')
		}
		c := text[plain]
		if short := strings.IndexByte("\"\\\n\r\t", c); short >= 0 {
			dst = append(dst, '\\', `"\nrt`[short])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
		}
		text = text[plain+1:]
	}
}

// closeList ends an object or array in which a comma follows each member.
func closeList(dst []byte, bracket byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}
