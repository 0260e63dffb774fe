package jsonscan

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"strings"
)

// Invalid is the position that is returned for invalid JSON.
const Invalid = -1

// maxDepth is the maximum nesting depth. It matches the limit of encoding/json, because Fault relies on that package to
// explain rejected input.
const maxDepth = 10000

// Valid reports whether text is exactly one valid JSON value, with optional white space around it.
func Valid(text []byte) bool {
	text = bytes.Trim(text, " \t\r\n")
	return SkipValue(text, 0) == len(text)
}

// Fault returns an error that explains why text is not valid JSON. The message starts with "not JSON", so that it can
// follow a phrase such as "the value is".
func Fault(text []byte) error {
	var syntax *json.SyntaxError
	if !errors.As(json.Unmarshal(text, new(json.RawMessage)), &syntax) {
		return errors.New("not JSON")
	}
	const around = 12
	at := int(syntax.Offset)
	return fmt.Errorf("not JSON near %#q: %w", text[max(at-around, 0):min(at+around, len(text))], syntax)
}

// SkipValue returns the position after the JSON value that starts at text[at], or Invalid.
func SkipValue(text []byte, at int) int { return skipValue(text, at, 0) }

func skipValue(text []byte, at, depth int) int {
	switch ByteAt(text, at) {
	case '"':
		return SkipString(text, at)
	case '{':
		return skipObject(text, at, depth+1, nil)
	case '[':
		return skipArray(text, at, depth+1)
	case 't':
		return SkipWord(text, at, "true")
	case 'f':
		return SkipWord(text, at, "false")
	case 'n':
		return SkipWord(text, at, "null")
	}
	return SkipNumber(text, at)
}

// ByteAt returns text[at], or 0 if at is out of range. Since 0 starts no JSON token, callers need not check at for
// Invalid first.
func ByteAt(text []byte, at int) byte {
	if uint(at) < uint(len(text)) {
		return text[at]
	}
	return 0
}

// SkipSpace returns the position after any white space that starts at text[at].
func SkipSpace(text []byte, at int) int {
	for IsSpace(ByteAt(text, at)) {
		at++
	}
	return at
}

// IsSpace reports whether a byte is white space.
func IsSpace(c byte) bool { return c <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r') }

// SkipWord returns the position after the literal word, such as null, if it starts at text[at]. Otherwise it returns
// Invalid.
func SkipWord(text []byte, at int, word string) int {
	if end := at + len(word); end <= len(text) && string(text[at:end]) == word {
		return end
	}
	return Invalid
}

// Members calls visit for each member of the JSON object at the start of text, and returns the position after the
// object, or Invalid. The names passed to visit include their quotes.
func Members(text []byte, visit func(name, value []byte)) int { return skipObject(text, 0, 1, visit) }

// Member returns the last member with a name in valid JSON, or nil if there is none or text is not an object.
func Member(text []byte, wanted string) (found []byte) {
	if ByteAt(text, 0) == '{' {
		Members(text, func(name, value []byte) {
			if string(Unquote(name)) == wanted {
				found = value
			}
		})
	}
	return found
}

func skipObject(text []byte, at, depth int, visit func(name, value []byte)) int {
	if at = SkipSpace(text, at+1); ByteAt(text, at) == '}' {
		return at + 1
	}
	for depth <= maxDepth && ByteAt(text, at) == '"' {
		nameEnd := SkipString(text, at)
		colon := SkipSpace(text, nameEnd)
		if ByteAt(text, colon) != ':' {
			break
		}
		start := SkipSpace(text, colon+1)
		end := skipValue(text, start, depth)
		if visit != nil && end != Invalid {
			visit(text[at:nameEnd], text[start:end])
		}
		switch at = SkipSpace(text, end); ByteAt(text, at) {
		case '}':
			return at + 1
		case ',':
			at = SkipSpace(text, at+1)
		default:
			return Invalid
		}
	}
	return Invalid
}

func skipArray(text []byte, at, depth int) int {
	if at = SkipSpace(text, at+1); ByteAt(text, at) == ']' {
		return at + 1
	}
	for depth <= maxDepth {
		switch at = SkipSpace(text, skipValue(text, at, depth)); ByteAt(text, at) {
		case ']':
			return at + 1
		case ',':
			at = SkipSpace(text, at+1)
		default:
			return Invalid
		}
	}
	return Invalid
}

// SkipString returns the position after the string whose opening quote is text[at], or Invalid.
func SkipString(text []byte, at int) int {
	for at++; ; {
		at = SkipPlain(text, at)
		switch c := ByteAt(text, at); {
		case c == '"':
			return at + 1
		case c != '\\':
			return Invalid
		case strings.IndexByte(`"\/bfnrt`, ByteAt(text, at+1)) >= 0:
			at += 2
		case ByteAt(text, at+1) == 'u' && at+6 <= len(text) &&
			len(bytes.TrimLeft(text[at+2:at+6], "0123456789abcdefABCDEF")) == 0:
			at += 6
		default:
			return Invalid
		}
	}
}

// SkipPlain returns the position of the first quote, backslash or control character from text[at] on, or len(text) if
// there is none. It scans eight bytes at a time.
func SkipPlain(text []byte, at int) int {
	const ones, signs = 0x0101010101010101, 0x8080808080808080
	for ; at+8 <= len(text); at += 8 {
		word := binary.LittleEndian.Uint64(text[at : at+8])
		// Sets the top bit of the first byte that is a control character, a quote or a backslash: the subtraction
		// borrows in a byte that is below a space, or that the XOR has made zero.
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

// SkipNumber returns the position after the number that starts at text[at], or Invalid.
func SkipNumber(text []byte, at int) int {
	if ByteAt(text, at) == '-' {
		at++
	}
	if ByteAt(text, at) == '0' {
		at++
	} else {
		at = SkipDigits(text, at)
	}
	if ByteAt(text, at) == '.' {
		at = SkipDigits(text, at+1)
	}
	if c := ByteAt(text, at); c == 'e' || c == 'E' {
		at++
		if ByteAt(text, at) == '+' || ByteAt(text, at) == '-' {
			at++
		}
		at = SkipDigits(text, at)
	}
	return at
}

// SkipDigits returns the position after the digits that start at text[at], or Invalid if there are none.
func SkipDigits(text []byte, at int) int {
	end := at
	for ByteAt(text, end)-'0' <= 9 {
		end++
	}
	if end == at {
		return Invalid
	}
	return end
}
