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

// scanner walks over one JSON object and checks it on the way. After a fault it stands at the end, so that every loop
// ends and the caller has to look for an error only once.
type scanner struct {
	data   []byte
	at     int
	failed bool
}

// begin stands at the opening brace of a value.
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

// end reports whether all of the value was JSON.
func (s *scanner) end() error {
	if s.peek(); s.failed || s.at < len(s.data) {
		return fmt.Errorf("the value is %w", jsonscan.Fault(s.data))
	}
	return nil
}

func (s *scanner) fail() { s.at, s.failed = len(s.data), true }

// pass moves to a position that jsonscan has found, and returns what lies before it.
func (s *scanner) pass(end int) (text []byte) {
	if end == jsonscan.Invalid {
		s.fail()
		return nil
	}
	text, s.at = s.data[s.at:end], end
	return text
}

// peek passes over white space and returns the next byte; 0 at the end.
func (s *scanner) peek() byte {
	for ; s.at < len(s.data); s.at++ {
		if c := s.data[s.at]; !jsonscan.IsSpace(c) {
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

// enter passes over an opening bracket and reports whether a member follows.
func (s *scanner) enter(closing byte) bool {
	if s.at++; s.peek() == closing {
		s.at++
		return false
	}
	return true
}

// more passes over what follows a member and reports whether another one comes.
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

// long is parseLong of the number that begins here. The usual integer takes one pass.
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

// skip passes over any value.
func (s *scanner) skip() { s.pass(jsonscan.SkipValue(s.data, jsonscan.SkipSpace(s.data, s.at))) }
