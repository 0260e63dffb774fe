package rowfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Escape selects how backslashes in a CSV file are interpreted. The zero value parses like EscapeNone, but reports
// values that look escaped as a Doubt.
type Escape string

// The values of Escape.
const (
	// EscapeNone is RFC 4180: a backslash is an ordinary character.
	EscapeNone Escape = "none"
	// EscapePostgres is the text format of PostgreSQL's COPY and MySQL's INTO OUTFILE. Quotes have no special meaning,
	// line ends, delimiters and backslashes are escaped with a backslash, and \N means null.
	EscapePostgres Escape = "postgres"
	// EscapeSpark is Spark's CSV format, which uses the escapes \" and \\ inside quoted cells.
	EscapeSpark Escape = "spark"
	// EscapeBackslash selects EscapePostgres for a tab-delimited file whose sample contains no \", and EscapeSpark
	// otherwise.
	EscapeBackslash Escape = "backslash"
)

var errBackslashQuote = errors.New(`it has \" within quotes: if that is a quote, as Spark writes it, ` +
	"use --escape backslash")

// dialect returns the dialect for reading the sample with a delimiter.
func (s sample) dialect(delimiter byte, options *Options) dialect {
	d := dialect{delimiter: delimiter, keepSpaces: options.KeepSpaces, escape: options.Escape}
	if d.escape == EscapeBackslash {
		d.escape = EscapeSpark
		if delimiter == '\t' && !hasEscapedQuote(s.text) {
			d.escape = EscapePostgres
		}
	}
	return d
}

// indexUnescaped returns the index of the first c in text that is not escaped by a backslash, or -1.
func indexUnescaped(text []byte, c byte) int {
	for at := 0; ; at++ {
		next := bytes.IndexByte(text[at:], c)
		if next < 0 {
			return -1
		}
		if at += next; !endsWithEscape(text[:at]) {
			return at
		}
	}
}

// endsWithEscape reports whether a text ends with an odd number of backslashes.
func endsWithEscape(text []byte) (odd bool) {
	for at := len(text) - 1; at >= 0 && text[at] == '\\'; at-- {
		odd = !odd
	}
	return odd
}

func hasEscapedQuote(text []byte) bool {
	for {
		before, after, found := bytes.Cut(text, []byte(`"`))
		if !found || endsWithEscape(before) {
			return found
		}
		text = after
	}
}

// splitPostgres finds the first row of text in the EscapePostgres format, where an escaped newline does not end a row.
func splitPostgres(text []byte, whole bool) cut {
	end := indexUnescaped(text, '\n')
	next := cut{size: end + 1}
	if end < 0 {
		if !whole {
			return cut{}
		}
		end, next.size = len(text), len(text)
	}
	next.count, next.row = 1+int64(countLines(text[:end])), bytes.TrimSuffix(text[:end], []byte("\r"))
	if string(next.row) == `\.` { // the end of the data in a dump
		next.row = nil
	}
	return next
}

// cutPostgres splits a row in the EscapePostgres format into p.cells. Every cell except \N is marked as quoted, so that
// an empty one is an empty string rather than null.
func (d dialect) cutPostgres(p *Piece, row []byte) {
	p.cells = p.cells[:0]
	for more := true; more; {
		text, end := row, indexUnescaped(row, d.delimiter)
		if more = end >= 0 && len(p.cells) < maxColumns; more {
			text, row = row[:end], row[end+1:]
		}
		if string(text) == `\N` {
			p.cells = append(p.cells, cell{text: text})
		} else {
			p.cells = append(p.cells, cell{text: p.unescape(text), quoted: true})
		}
	}
}

// unescape resolves the escapes of EscapePostgres.
func (p *Piece) unescape(text []byte) []byte {
	before, after, found := bytes.Cut(text, []byte(`\`))
	if len(after) == 0 {
		return text
	}
	start := len(p.decoded)
	for ; found && len(after) > 0; before, after, found = bytes.Cut(text, []byte(`\`)) {
		c, size := escapedByte(after)
		p.decoded, text = append(append(p.decoded, before...), c), after[size:]
	}
	p.decoded = append(p.decoded, text...)
	return p.decoded[start:]
}

// escapedByte reads what follows a backslash: a letter as in C, an octal or hexadecimal code, or the byte itself.
func escapedByte(text []byte) (c byte, size int) {
	const longest = 3
	if at := strings.IndexByte("bfnrtv", text[0]); at >= 0 {
		return "\b\f\n\r\t\v"[at], 1
	}
	start, base, digits := 0, 8, "01234567"
	if text[0] == 'x' {
		start, base, digits = 1, 16, "0123456789abcdefABCDEF"
	}
	for size = start; size < min(len(text), longest) && strings.IndexByte(digits, text[size]) >= 0; {
		size++
	}
	if size == start {
		return text[0], 1
	}
	code, _ := strconv.ParseUint(string(text[start:size]), base, 16) // the digits are checked
	return byte(code), size
}

// unquoteSpark resolves \", \\ and "" in the text between two quotes.
func (p *Piece) unquoteSpark(text []byte) []byte {
	start := len(p.decoded)
	for at := 0; at < len(text); at++ {
		if next := jsonscan.ByteAt(text, at+1); text[at] == '"' || text[at] == '\\' && (next == '"' || next == '\\') {
			at++
		}
		p.decoded = append(p.decoded, text[at])
	}
	return p.decoded[start:]
}

// countEscapes counts the cells of the current row that another Escape would read differently.
func (t *table) countEscapes(p *Piece, raw *rawRow) {
	if t.escapes.reason == "" || bytes.IndexByte(raw.text, '\\') < 0 {
		return
	}
	for _, c := range p.cells {
		if t.looksEscaped(c) {
			t.reader.count(p, &t.escapes, 1, func() string { return fmt.Sprintf("%#.40q in line %d", c.text, raw.number) })
		}
	}
}

// watchQuotes enables countQuotes for a tab-delimited file that may be in the EscapePostgres format, where quotes are
// data. A quoted header rules that out, because writers that quote every string also quote the header.
func (t *table) watchQuotes() {
	if t.reader.options.Escape == "" && t.delimiter == '\t' && bytes.IndexByte(t.header, '"') < 0 {
		t.quotes.reason = "the quotes around a value are removed; if they are part of it, as in a PostgreSQL or MySQL " +
			"file, use --escape postgres, otherwise --escape none"
	}
}

// countQuotes reports the needlessly quoted cells of the current row as a Doubt, since their quotes may be part of the
// value.
func (t *table) countQuotes(p *Piece, raw *rawRow) {
	if t.quotes.reason == "" {
		return
	}
	for _, c := range p.cells {
		if c.quoted && len(c.text) > 0 && !bytes.ContainsAny(c.text, "\t\r\n\",;") {
			t.reader.count(p, &t.quotes, 1, func() string { return fmt.Sprintf("%.40q in line %d", c.text, raw.number) })
		}
	}
}

func (t *table) looksEscaped(c cell) bool {
	escapes := `\"nrt`
	switch {
	case c.quoted && t.escape == EscapeSpark:
		return false
	case c.quoted:
		escapes = `\"`
	case string(c.text) == `\N`: // \N is null anyway, but in a file with tabs it suggests EscapePostgres
		return t.delimiter == '\t'
	}
	for rest := c.text; ; rest = rest[1:] {
		if _, rest, _ = bytes.Cut(rest, []byte(`\`)); len(rest) == 0 {
			return false
		}
		if strings.IndexByte(escapes, rest[0]) >= 0 {
			return true
		}
	}
}

// escapeAdvice returns the Doubt.Reason for values with backslashes. It is empty if --escape has settled their meaning,
// or if the file is not tab-delimited and its first rows escape a quote as "", which the backslash dialects never do.
func (t *table) escapeAdvice(rows []sampleRow) string {
	doubled := slices.ContainsFunc(rows, func(row sampleRow) bool {
		return slices.ContainsFunc(row.cells, func(c cell) bool { return c.quoted && indexUnescaped(c.text, '"') >= 0 })
	})
	const kept = "backslashes are kept unchanged; "
	switch given := t.reader.options.Escape; {
	case given == "" && t.delimiter == '\t':
		return kept + "for a PostgreSQL, MySQL or Spark file use --escape backslash, otherwise --escape none"
	case given == "" && !doubled:
		return kept + "for a Spark file use --escape backslash, for PostgreSQL's text format --escape postgres, otherwise " +
			"--escape none"
	case given == EscapeBackslash && t.escape == EscapeSpark:
		return "outside quotes, " + kept + "use --escape spark for that, or --escape postgres"
	}
	return ""
}
