package pattern

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

const (
	// maxBytes limits a pattern to the longest string that a consumer group's records can store. That is enough for a
	// list of a thousand topic names.
	maxBytes = 1<<15 - 1
	// maxUnicodeBytes limits the length of patterns with non-ASCII characters or Unicode escapes. It is lower than
	// maxBytes because the parser takes kilobytes for one Unicode class, and milliseconds to fold the case of one wide
	// range. The value allows the longest text of a message search with a (?i) prefix.
	maxUnicodeBytes = 1<<10 + len("(?i)")
	// maxParts limits a pattern's compiled size, as estimated by partsOf. The limit is raised to twice the pattern's
	// length in bytes if that is larger.
	maxParts = 4 << 10
)

// Compile compiles an RE2 pattern that may match anywhere in a text.
func Compile(text string) (*regexp.Regexp, error) {
	if err := check(text); err != nil {
		return nil, err
	}
	return regexp.Compile(text)
}

// CompileWhole compiles an RE2 pattern that must match the whole text.
func CompileWhole(text string) (*regexp.Regexp, error) {
	if err := check(text); err != nil { // check before adding parentheses, which would make "a)(b" valid
		return nil, err
	}
	return regexp.Compile(`\A(?:` + CloseQuote(text) + `)\z`)
}

// CloseQuote returns an equivalent pattern to which text can be appended: it adds \E if the pattern ends inside \Q.
func CloseQuote(text string) string {
	for rest := text; ; {
		_, escaped, _ := strings.Cut(rest, `\`)
		if escaped == "" {
			return text
		}
		rest = escaped[1:]
		if escaped[0] == 'Q' {
			var closed bool
			if _, rest, closed = strings.Cut(rest, `\E`); !closed {
				return text + `\E`
			}
		}
	}
}

func check(text string) error {
	switch {
	case len(text) > maxBytes:
		return fmt.Errorf("the pattern is too long: use at most %d bytes", maxBytes)
	case len(text) > maxUnicodeBytes && usesUnicode(text):
		return errors.New(`the pattern is too long: use at most 1024 bytes, or only ASCII without \p, \P and \x{}`)
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err == nil && partsOf(parsed) > max(maxParts, 2*len(text)) {
		return errors.New("the pattern has too many repetitions: use smaller numbers in {}, or * and +")
	}
	return err
}

func usesUnicode(text string) bool {
	return strings.Contains(text, `\p`) || strings.Contains(text, `\P`) || strings.Contains(text, `\x{`) ||
		strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// partsOf estimates the number of instructions of the compiled pattern, which also bounds the matching steps per byte
// of input.
func partsOf(pattern *syntax.Regexp) int {
	parts := 1
	if pattern.Op == syntax.OpLiteral {
		parts = len(pattern.Rune)
	}
	for _, sub := range pattern.Sub {
		parts += partsOf(sub) * max(pattern.Min, pattern.Max, 1)
	}
	return parts
}
