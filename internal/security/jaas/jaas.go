package jaas

import (
	"fmt"
	"slices"
	"strings"
)

// Entry is a login module with its options.
type Entry struct {
	Module  string
	Options map[string]string
}

// Parse parses a single entry of the form `MODULE FLAG NAME="VALUE" … ;`. It accepts the same quotes, escapes and
// comments as Java.
func Parse(text string) (Entry, error) {
	s := scanner{text: text}
	entry, err := s.entry()
	if err != nil {
		return Entry{}, err
	}
	s.skip()
	if s.position < len(text) {
		return Entry{}, s.expected("the end, after one login module,")
	}
	return entry, nil
}

func (s *scanner) entry() (Entry, error) {
	module, ok := s.word()
	if !ok {
		return Entry{}, s.expected("the name of a login module")
	}
	flag, _ := s.word()
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(flag)) {
		return Entry{}, s.expected("the word required")
	}
	entry := Entry{Module: module, Options: map[string]string{}}
	for !s.take(';') {
		name, ok := s.word()
		if !ok {
			return Entry{}, s.expected("an option or the closing ;")
		}
		if !s.take('=') {
			return Entry{}, s.expected("=")
		}
		if entry.Options[name], ok = s.word(); !ok {
			return Entry{}, s.expected("a value between two quotes")
		}
	}
	return entry, nil
}

type scanner struct {
	text     string
	position int
	began    int  // where the last token began
	inFile   bool // the text is a JAAS file, in which braces also end a word
}

const blanks = " \t\r\n\f"

func (s *scanner) expected(what string) error {
	if s.inFile {
		return fmt.Errorf(`%s is expected in line %d; the form is SECTION { MODULE required NAME="VALUE" ... ; };`, what,
			1+strings.Count(s.text[:s.began], "\n"))
	}
	return fmt.Errorf(`%s is expected at character %d; the form is MODULE required NAME="VALUE" ... ;`, what, s.began+1)
}

// skip advances past white space and comments.
func (s *scanner) skip() {
	for rest := s.text[s.position:]; ; {
		rest = strings.TrimLeft(rest, blanks)
		switch {
		case strings.HasPrefix(rest, "//"):
			_, rest, _ = strings.Cut(rest, "\n")
		case strings.HasPrefix(rest, "/*"):
			_, rest, _ = strings.Cut(rest[2:], "*/")
		default:
			s.position = len(s.text) - len(rest)
			s.began = s.position
			return
		}
	}
}

func (s *scanner) take(sign byte) bool {
	s.skip()
	if s.position == len(s.text) || s.text[s.position] != sign {
		return false
	}
	s.position++
	return true
}

// word reads a word, bare or in quotes.
func (s *scanner) word() (string, bool) {
	if s.take('"') || s.take('\'') {
		return s.quoted(s.text[s.began])
	}
	ends := blanks + `=;"'`
	if s.inFile {
		ends += "{}"
	}
	for s.position < len(s.text) && strings.IndexByte(ends, s.text[s.position]) < 0 {
		s.position++
	}
	return s.text[s.began:s.position], s.position > s.began
}

func (s *scanner) quoted(quote byte) (string, bool) {
	var value strings.Builder
	for s.position < len(s.text) {
		c := s.text[s.position]
		s.position++
		switch {
		case c == quote:
			return value.String(), true
		case c == '\\' && s.position < len(s.text):
			s.unescape(&value)
		default:
			value.WriteByte(c)
		}
	}
	return "", false
}

// unescape decodes the escape sequence after a backslash and appends it to value. As in Java's StreamTokenizer, it is
// an octal number up to 377, a letter that stands for a control character, or any other character, taken literally.
func (s *scanner) unescape(value *strings.Builder) {
	code, from := rune(0), s.position
	for ; s.position < min(from+3, len(s.text)) && code < 0o40 && s.text[s.position]&^7 == '0'; s.position++ {
		code = code<<3 | rune(s.text[s.position]-'0')
	}
	if s.position > from {
		value.WriteRune(code)
		return
	}
	c := s.text[s.position]
	s.position++
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		c = "\a\b\f\n\r\t\v"[i]
	}
	value.WriteByte(c)
}
