package columns

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

var (
	errValueNotText = errors.New("the value is not UTF-8")
	errNoObject     = errors.New("the value is not a JSON object")
)

// scanner reads and validates one JSON object. After an error it jumps to the end, so that all loops stop and the
// caller needs only one error check.
type scanner struct {
	data   []byte
	at     int
	failed bool
}

// begin positions the scanner at the opening brace of value. It fails unless value is UTF-8 and starts an object.
func (s *scanner) begin(value []byte) error {
	*s = scanner{data: bytes.TrimPrefix(value, []byte("\uFEFF"))}
	if !utf8.Valid(value) {
		return errValueNotText
	}
	if s.peek() != '{' {
		return errNoObject
	}
	return nil
}

// end returns an error unless the whole value was valid JSON.
func (s *scanner) end() error {
	s.peek()
	if s.failed || s.at < len(s.data) {
		return fmt.Errorf("the value is %w", jsonscan.Fault(s.data))
	}
	return nil
}

func (s *scanner) fail() { s.at, s.failed = len(s.data), true }

// pass advances to end, the result of a jsonscan function, and returns the bytes skipped. If end is jsonscan.Invalid,
// it marks the scan as failed.
func (s *scanner) pass(end int) (text []byte) {
	if end == jsonscan.Invalid {
		s.fail()
		return nil
	}
	text, s.at = s.data[s.at:end], end
	return text
}

// peek skips white space and returns the next byte without consuming it, or 0 at the end of the input.
func (s *scanner) peek() byte {
	for ; s.at < len(s.data); s.at++ {
		if c := s.data[s.at]; !jsonscan.IsSpace(c) {
			return c
		}
	}
	return 0
}

// take consumes text if it comes next.
func (s *scanner) take(text string) bool {
	if len(s.data)-s.at < len(text) || string(s.data[s.at:s.at+len(text)]) != text {
		return false
	}
	s.at += len(text)
	return true
}

// enter consumes an opening bracket and reports whether a member follows.
func (s *scanner) enter(closing byte) bool {
	s.at++
	if s.peek() == closing {
		s.at++
		return false
	}
	return true
}

// more consumes the comma or closing bracket after a member, and reports whether another member follows.
func (s *scanner) more(closing byte) bool {
	c := s.peek()
	if c != ',' && c != closing {
		s.fail()
		return false
	}
	s.at++
	return c == ','
}

// name reads the name of a member and its colon.
func (s *scanner) name() (text []byte, escaped bool) {
	if s.peek() == '"' {
		text, escaped = s.text()
		if s.peek() == ':' {
			s.at++
			return text, escaped
		}
	}
	s.fail()
	return nil, false
}

// text reads the string that begins here and returns the raw bytes between its quotes.
func (s *scanner) text() (text []byte, escaped bool) {
	if end := jsonscan.SkipPlain(s.data, s.at+1); jsonscan.ByteAt(s.data, end) == '"' {
		text, s.at = s.data[s.at+1:end], end+1
		return text, false
	}
	if text = s.pass(jsonscan.SkipString(s.data, s.at)); text == nil {
		return nil, false
	}
	return text[1 : len(text)-1], true
}

func beginsNumber(c byte) bool { return c == '-' || c-'0' <= 9 }

// number reads the number that begins here, and reports whether it is written without fraction and exponent.
func (s *scanner) number() (text []byte, whole bool) {
	text = s.pass(jsonscan.SkipNumber(s.data, s.at))
	return text, len(text) == 1 || jsonscan.SkipDigits(text, 1) == len(text)
}

// long reads a number as parseLong does, with a single-pass fast path for plain integers.
func (s *scanner) long() (n int64, fits bool) {
	data, first, sign := s.data, s.at, int64(1)
	if data[first] == '-' {
		first, sign = first+1, -1
	}
	at := first
	for ; at < len(data) && data[at]-'0' <= 9; at++ {
		n = n*10 + int64(data[at]-'0')
	}
	digits, next := at-first, jsonscan.ByteAt(data, at)
	if digits == 0 || digits > safeDigits || data[first] == '0' && digits > 1 || next != ',' && next != '}' {
		return parseLong(s.number())
	}
	s.at = at
	return sign * n, true
}

// skip consumes one value of any type.
func (s *scanner) skip() { s.pass(jsonscan.SkipValue(s.data, jsonscan.SkipSpace(s.data, s.at))) }
