package rowfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/firnlog/firn/internal/textfile"
)

var (
	errNotUTF8  = errors.New("it is not UTF-8: specify the file's encoding, such as --encoding windows-1252")
	errEncoding = errors.New("it has bytes that are invalid in its encoding: check --encoding")
)

// replacement is the Unicode replacement character, which a decoder substitutes for invalid bytes.
const replacement = "\ufffd"

// sample is the start of a text input, from which its format is detected.
type sample struct {
	text  []byte
	whole bool // text is the entire input
}

func (r *Reader) openText(raw *bufio.Reader) error {
	in := r.asUTF8(raw)
	head, err := io.ReadAll(io.LimitReader(in, sampleBytes))
	if err != nil {
		return damaged(err)
	}
	if bytes.Count(head, []byte("\r")) > 2*countLines(head) {
		mendReturns(head)
		in = returnsAsNewlines{in}
	}
	if r.options.Encoding == nil {
		if err := checkEncoding(head); err != nil {
			return err
		}
	}
	start := sample{text: head, whole: len(head) < sampleBytes}
	if r.Format = r.options.Format; r.Format == "" {
		r.Format = textFormat(head)
	}
	c := &cutter{}
	switch {
	case r.options.Array != "" || r.Format == JSON:
		r.Format = JSON
		head, err = r.openJSON(head, c)
	case r.Format == JSONLines:
		c.split, r.decode = splitJSONLine, newPicker(r.options.Fields).decodeLine
	default:
		err = r.openCSV(start, c)
	}
	if c.in = bytes.NewReader(head); !start.whole {
		c.in = io.MultiReader(c.in, in)
	}
	c.unit, r.fill = r.Unit(), c.fill
	if r.Format != CSV && r.options.Array == "" {
		r.watchOuterObject(start)
	}
	return err
}

// asUTF8 returns a reader that converts raw to UTF-8. The encoding comes from the byte order mark, or else from
// Options.Encoding. Without either, UTF-16 is detected by its zero bytes.
func (r *Reader) asUTF8(raw *bufio.Reader) io.Reader {
	head, _ := raw.Peek(4)
	switch {
	case textfile.HasMark(head):
		return textfile.NewReader(raw)
	case r.options.Encoding == encoding.Nop:
		return raw
	case r.options.Encoding != nil:
		_, err := r.options.Encoding.NewEncoder().String(replacement)
		r.marksFaults = err != nil
		return r.options.Encoding.NewDecoder().Reader(raw)
	case len(head) < 4 || bytes.Count(head, []byte{0}) != 2:
		return raw
	case head[1] == 0 && head[3] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder().Reader(raw)
	case head[0] == 0 && head[2] == 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder().Reader(raw)
	}
	return raw
}

// checkEncoding rejects binary data and text that is not UTF-8. UTF-8 with some damaged rows passes.
func checkEncoding(head []byte) error {
	if textfile.NotUTF8(head) < 0 && !bytes.HasPrefix(head, []byte{0}) {
		return nil
	}
	var good, bad, control int
	for rest := head; utf8.FullRune(rest); {
		letter, size := utf8.DecodeRune(rest)
		switch rest = rest[size:]; {
		case size > 1:
			good++
		case letter == utf8.RuneError:
			bad++
		case letter < '\t':
			control++
		}
	}
	switch {
	case control > len(head)/100:
		return errors.New("it is neither text nor Parquet; if it is UTF-16, use --encoding utf-16le")
	case 2*bad > good:
		return fmt.Errorf("line %d: %w; --encoding utf-8 rejects such rows",
			1+countLines(head[:textfile.NotUTF8(head)]), errNotUTF8)
	}
	return nil
}

func countLines(text []byte) int { return bytes.Count(text, []byte("\n")) }

// returnsAsNewlines is a reader that replaces each CR with LF, for text whose lines end with CR alone.
type returnsAsNewlines struct{ io.Reader }

func (r returnsAsNewlines) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	mendReturns(p[:n])
	return n, err
}

func mendReturns(text []byte) {
	for i, c := range text {
		if c == '\r' {
			text[i] = '\n'
		}
	}
}

// cut is the result of splitting one row off the start of a text.
type cut struct {
	size  int    // bytes consumed; 0 if more text is needed
	count int64  // lines or rows consumed
	row   []byte // empty if the consumed text is not a row
	keep  bool   // true if row counts as a row even when it is empty
	err   error  // why the row is invalid
}

// cutter splits a text input into Pieces of whole rows.
type cutter struct {
	in    io.Reader
	split func(text []byte, whole bool) cut
	end   func() error // if set, returns an error unless the text may end here
	unit  string
	skip  int64 // the number of leading title and header lines to skip

	count int64  // lines or rows consumed so far
	rest  []byte // input that was read but not yet split into rows
	err   error  // the error, including io.EOF, that ended reading the input
}

func (c *cutter) fill(p *Piece) error {
	for len(p.rows) == 0 {
		p.text = p.text[:0]
		c.read(p, pieceBytes)
		used := c.cutRows(p)
		for used == 0 && (c.err == nil || len(p.text) < len(c.rest)) {
			if len(p.text) > MaxRowBytes {
				return fmt.Errorf("%s %d is larger than %d MiB; if it is an object that contains the rows, use --rows FIELD",
					c.unit, c.count+1, MaxRowBytes>>20)
			}
			c.read(p, min(2*len(p.text), MaxRowBytes+1))
			used = c.cutRows(p)
		}
		if used == 0 {
			return c.ended()
		}
		if len(p.text) < len(c.rest) {
			c.rest = c.rest[used:]
		} else {
			c.rest = append(c.rest[:0], p.text[used:]...)
		}
	}
	p.rows[len(p.rows)-1].last = c.err == io.EOF && len(c.rest) == 0
	return nil
}

func (c *cutter) ended() error {
	err := c.err
	if err == io.EOF && c.end != nil {
		err = c.end()
	}
	if err == io.EOF || err == nil {
		return io.EOF
	}
	return fmt.Errorf("after %s %d: %w", c.unit, c.count, damaged(err))
}

// read extends p.text to size bytes, first from c.rest and then from the input, unless the input ends. It does not copy
// all of c.rest, which may hold MaxRowBytes after a search for a closing quote.
func (c *cutter) read(p *Piece, size int) {
	p.text = slices.Grow(p.text, max(size-len(p.text), 0))
	if len(p.text) < len(c.rest) {
		p.text = append(p.text, c.rest[len(p.text):min(size, len(c.rest))]...)
	}
	for len(p.text) < size && c.err == nil {
		var n int
		n, c.err = c.in.Read(p.text[len(p.text):size])
		p.text = p.text[:len(p.text)+n]
	}
}

func (c *cutter) cutRows(p *Piece) (used int) {
	for used < len(p.text) && len(p.rows) < pieceRows {
		next := c.split(p.text[used:], c.err == io.EOF && len(p.text) >= len(c.rest))
		if next.size == 0 {
			break
		}
		if (len(next.row) > 0 || next.keep) && c.count >= c.skip {
			p.rows = append(p.rows, rawRow{number: c.count + 1, text: next.row, err: next.err})
		}
		used += next.size
		c.count += next.count
	}
	return used
}

// lineEnd returns the position after the line that contains from, or 0 if more text is needed.
func lineEnd(text []byte, from int, whole bool) int {
	if at := bytes.IndexByte(text[from:], '\n'); at >= 0 {
		return from + at + 1
	}
	if whole {
		return len(text)
	}
	return 0
}

// isFence reports whether a line is a Markdown code fence.
func isFence(line []byte) bool {
	rest, found := bytes.CutPrefix(line, []byte("```"))
	return found && len(bytes.TrimLeft(rest, "abcdefghijklmnopqrstuvwxyz")) == 0
}

// byteOrderMark is also stripped from the start of JSON Lines rows and of CSV rows (except with EscapePostgres),
// because it appears in the middle of concatenated files.
const byteOrderMark = "\ufeff"
