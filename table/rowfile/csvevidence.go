package rowfile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"unicode"
	"unicode/utf8"
)

// A header cell with more characters or words than these is no evidence of a header.
const nameLetters, nameWords = 40, 4

var logLevel = regexp.MustCompile(`(?i)^\[?(?:trace|debug|info|notice|warn|warning|error|severe|critical|fatal)\]?$`)

// checkHeader fails unless there is evidence that a text is a table whose header is rows[0]. Any text can be split into
// cells, and a wrong guess would turn the first record into the names of columns.
func (t *table) checkHeader(rows []sampleRow) error {
	header, claimed := rows[0], t.reader.claimed()
	below := slices.DeleteFunc(slices.Clone(rows[1:min(len(rows), shapeRows)]), func(row sampleRow) bool {
		return bytes.Equal(row.text, header.text)
	})
	all := len(below)
	below = slices.DeleteFunc(below, func(row sampleRow) bool { return !row.fits(header) })
	differs, resembles := compareHeader(header, below)
	var saw string
	switch single := len(header.cells) == 1; {
	case claimed == JSON:
		saw = "is not JSON, although the file's name says so"
	case claimed == "" && 2*len(below) < all:
		saw = "is not JSON, and most later lines have another number of cells"
	case header.hasLevel(below):
		saw = "is not JSON, and has a log level like the lines below it"
	case differs && (!single || header.hasNames(t.delimiter) || claimed == CSV):
	case resembles:
		saw = "is not JSON, and looks like the lines below it, not like a header"
	case single && claimed == "":
		saw = "is not JSON, and has no delimiter"
	case single && t.reader.options.Delimiter == 0 && bytes.ContainsAny(header.text, "~^¦"):
		saw = "has none of the usual delimiters"
	case claimed == "":
		saw = "is not JSON, and no column shows that it is a header"
	}
	if saw == "" {
		return nil
	}
	return unknownFormat(fmt.Sprintf("line %d (%.60q) %s", header.line, header.text, saw))
}

// hasLevel reports whether a cell is a log level, and so are most of those below it.
func (r sampleRow) hasLevel(below []sampleRow) bool {
	for i, c := range r.cells {
		if !logLevel.Match(c.text) {
			continue
		}
		levels := 0
		for _, row := range below {
			if i < len(row.cells) && logLevel.Match(row.cells[i].text) {
				levels++
			}
		}
		if 2*levels > len(below) {
			return true
		}
	}
	return false
}

// fits reports whether a row has a cell for each name in a header, and no further values.
func (r sampleRow) fits(header sampleRow) bool {
	filled := func(c cell) bool { return len(c.text) > 0 }
	common := min(len(r.cells), len(header.cells))
	return !slices.ContainsFunc(r.cells[common:], filled) && !slices.ContainsFunc(header.cells[common:], filled)
}

// compareHeader reports whether some header cell differs in kind from most of its column, and whether one looks like
// another value of its column.
func compareHeader(header sampleRow, rows []sampleRow) (differs, resembles bool) {
	for i, name := range header.cells {
		c := countKinds(name.text, i, rows)
		switch {
		case len(name.text) == 0:
		case isMissing(name.text):
			resembles = resembles || c.most(c.typed) || string(name.text) == `\N`
		default:
			isWord := !isTyped(name.text) && !isCoded(name.text)
			differs = differs || !isTyped(name.text) && c.most(c.typed) || isWord && len(header.cells) > 1 &&
				isName(name.text) && c.most(c.coded)
			resembles = resembles || c.includes(name.text)
		}
	}
	return differs, resembles
}

// kinds counts the cells of a column that are not missing.
type kinds struct{ values, typed, coded, same, encoded, numbered int }

// countKinds counts the cells at an index, which are below the given name.
func countKinds(name []byte, at int, rows []sampleRow) (c kinds) {
	for _, row := range rows {
		if at >= len(row.cells) || len(row.cells[at].text) == 0 || isMissing(row.cells[at].text) {
			continue
		}
		text := row.cells[at].text
		c.values++
		switch {
		case bytes.Equal(text, name):
			c.same++
		case isTyped(text):
			c.typed++
		case isCoded(text):
			c.coded++
		}
		if isBase64(text) {
			c.encoded++
		}
		if isNumbered(text) {
			c.numbered++
		}
	}
	return c
}

func (c kinds) most(count int) bool { return 2*count > c.values }

// includes reports whether a name looks like another value of the column.
func (c kinds) includes(name []byte) bool {
	isCode := isCoded(name) && (!isNumbered(name) || c.numbered > 0)
	return isTyped(name) && c.most(c.typed+c.same) || isCode && c.most(c.coded+c.same) ||
		isBase64(name) && c.most(c.encoded) || c.same > 1 && 4*c.same >= c.values
}

// isNumbered reports whether a cell is a word with a number, like the name sha256 or the value user123.
func isNumbered(text []byte) bool {
	const leastLetters = 3
	word := bytes.TrimRightFunc(text, unicode.IsDigit)
	return len(word) >= leastLetters && len(word) < len(text) &&
		!bytes.ContainsFunc(word, func(r rune) bool { return !unicode.IsLetter(r) && r != '_' })
}

func isBase64(text []byte) bool {
	var guess base64Guess
	guess.add(text)
	return guess.isLikely()
}

// isTyped reports whether a cell is a number, an amount, a date or a boolean.
func isTyped(text []byte) bool {
	return isData(text) || isNumber(text) || isAmount(text) || booleanOf(text) != ""
}

// isCoded reports whether a cell looks like an identifier, an address, a message with a time, or Base64.
func isCoded(text []byte) bool {
	const leastDigits = 3
	digits := 0
	for _, c := range text {
		if c-'0' <= 9 {
			digits++
		}
	}
	return digits >= leastDigits || bytes.IndexByte(text, '@') > 0 || bytes.Contains(text, []byte("://")) ||
		bytes.HasSuffix(text, []byte("="))
}

// hasNames reports whether all cells could name columns. Phrases with a space after the delimiter are a sentence.
func (r sampleRow) hasNames(delimiter byte) bool {
	spaced := bytes.Contains(r.text, []byte{delimiter, ' '})
	return !slices.ContainsFunc(r.cells, func(c cell) bool { return !isName(c.text) || spaced && isProse(c.text) })
}

func isName(text []byte) bool {
	return utf8.RuneCount(text) <= nameLetters && bytes.Count(text, []byte(" ")) < nameWords && !isCoded(text) &&
		!bytes.ContainsFunc(text, func(r rune) bool {
			return r < utf8.RuneSelf && !unicode.IsLetter(r) && !unicode.IsDigit(r) &&
				!bytes.ContainsRune([]byte(" _-./()#%$&'?"), r)
		})
}
