package columns

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"unicode/utf8"
)

// maxNesting bounds the stack that one value takes.
const maxNesting = 1000

var (
	errValueNotText = errors.New("the value is not UTF-8")
	errNoObject     = errors.New("the value is not a JSON object")
)

// scanner walks over one JSON object and checks it on the way. After a fault it stands at the end, so that every loop
// ends and the caller has to look for an error only once.
type scanner struct {
	data  []byte
	at    int
	fault int // where the text stops being JSON; −1 if it does not
}

// begin stands at the opening brace of a value.
func (s *scanner) begin(value []byte) error {
	*s = scanner{data: bytes.TrimPrefix(value, []byte("\uFEFF")), fault: -1}
	if !utf8.Valid(value) {
		return errValueNotText
	}
	if s.peek() != '{' {
		return errNoObject
	}
	return nil
}

// end tells whether all of the value was JSON.
func (s *scanner) end() error {
	if s.peek(); s.at < len(s.data) {
		s.fail()
	}
	if s.fault >= 0 {
		return fmt.Errorf("the value cannot be read as JSON at byte %d of %d", s.fault, len(s.data))
	}
	return nil
}

func (s *scanner) fail() {
	if s.fault < 0 {
		s.fault = s.at
	}
	s.at = len(s.data)
}

// peek passes over white space and returns the next byte; 0 at the end.
func (s *scanner) peek() byte {
	for ; s.at < len(s.data); s.at++ {
		if c := s.data[s.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

// take passes over a text if it comes next.
func (s *scanner) take(text string) bool {
	if len(s.data)-s.at < len(text) || string(s.data[s.at:s.at+len(text)]) != text {
		return false
	}
	s.at += len(text)
	return true
}

// enter passes over an opening bracket and tells whether a member follows.
func (s *scanner) enter(closing byte) bool {
	if s.at++; s.peek() == closing {
		s.at++
		return false
	}
	return true
}

// more passes over what follows a member and tells whether another one comes.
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
		if text, escaped = s.text(); s.peek() == ':' {
			s.at++
			return text, escaped
		}
	}
	s.fail()
	return nil, false
}

// text reads the string that begins here and returns what stands between its quotes.
func (s *scanner) text() (text []byte, escaped bool) {
	start := s.at + 1
	for s.at = plainUntil(s.data, start); s.at < len(s.data); s.at = plainUntil(s.data, s.at) {
		if s.data[s.at] == '"' {
			s.at++
			return s.data[start : s.at-1], escaped
		}
		_, size := escape(s.data[s.at:])
		if size == 0 {
			break
		}
		s.at, escaped = s.at+size, true
	}
	s.fail()
	return nil, false
}

// plainUntil finds the next quote, backslash or control character, eight bytes at a time.
func plainUntil(data []byte, at int) int {
	const ones, tops = 0x0101010101010101, 0x8080808080808080
	for ; at+8 <= len(data); at += 8 {
		w := binary.LittleEndian.Uint64(data[at:])
		if found := ((w ^ ones*'"' - ones) | (w ^ ones*'\\' - ones) | (w - ones*' ')) &^ w & tops; found != 0 {
			return at + bits.TrailingZeros64(found)/8
		}
	}
	for at < len(data) && data[at] >= ' ' && data[at] != '"' && data[at] != '\\' {
		at++
	}
	return at
}

func beginsNumber(c byte) bool { return c == '-' || c-'0' <= 9 }

// number reads the number that begins here, and tells whether it is written without fraction and exponent.
func (s *scanner) number() (text []byte, whole bool) {
	start := s.at
	s.take("-")
	if !s.take("0") {
		s.digits()
	}
	integer := s.at
	if s.take(".") {
		s.digits()
	}
	if s.take("e") || s.take("E") {
		_ = s.take("+") || s.take("-")
		s.digits()
	}
	return s.data[start:s.at], s.at == integer
}

func (s *scanner) digits() {
	at := s.at
	for at < len(s.data) && s.data[at]-'0' <= 9 {
		at++
	}
	if at == s.at {
		s.fail()
		return
	}
	s.at = at
}

// skip passes over any value.
func (s *scanner) skip(depth int) {
	switch c := s.peek(); {
	case depth > maxNesting:
		s.fail()
	case c == '"':
		s.text()
	case c == '{':
		for more := s.enter('}'); more; more = s.more('}') {
			s.name()
			s.skip(depth + 1)
		}
	case c == '[':
		for more := s.enter(']'); more; more = s.more(']') {
			s.skip(depth + 1)
		}
	case beginsNumber(c):
		s.number()
	case !s.take("null") && !s.take("true") && !s.take("false"):
		s.fail()
	}
}
