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

	"github.com/firnlog/firn/internal/textfile"
)

var (
	errNotUTF8  = errors.New("it is not UTF-8: specify the file's encoding, such as --encoding windows-1252")
	errEncoding = errors.New("it has bytes that are invalid in its encoding: check --encoding")
	errZeros    = errors.New("it has zero bytes, so it is neither UTF-8 text nor Parquet nor Avro: for UTF-16 without " +
		"a byte order mark, pass --encoding utf-16le or utf-16be, and convert UTF-32 with iconv")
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
	start, err := r.readSample(in)
	if err != nil {
		return err
	}
	// ASCII text in UTF-16 is valid UTF-8, but it has a zero byte before or directly after its first line feed.
	if first := lineEnd(start.text, 0, true); r.options.Encoding == nil &&
		bytes.IndexByte(start.text[:min(first+1, len(start.text))], 0) >= 0 {
		return errZeros
	}
	// Only the cells of a table can have line feeds although its lines end with CR.
	if feeds := countLines(start.text); bytes.Count(start.text, []byte("\r")) > 2*feeds &&
		(feeds == 0 || r.options.Format != Lines) {
		mendReturns(start.text)
		in = returnsAsNewlines{in}
	}
	if r.Format = r.textFormat(start); r.Format == Lines {
		r.openLines(start, in)
		return nil
	}
	if err := r.checkArrayLines(start); err != nil {
		return err
	}
	if err := r.detectDump(start); err != nil {
		return err
	}
	if r.options.Encoding == nil && !r.Dump { // kcat copies binary data into its strings
		if err := checkUTF8(start); err != nil {
			return err
		}
	}
	comments := &doubt{reason: "a line that starts with # or // is a comment, and produces no record"}
	c := &cutter{unit: r.Unit(), onComment: func(text []byte) {
		r.count(nil, comments, 1, func() string { return fmt.Sprintf("%.40q", bytes.TrimSpace(text)) })
	}}
	switch r.Format {
	case JSON:
		start.text, err = r.openJSON(start.text, c)
	case JSONLines:
		c.split, r.decode = splitWholeJSONLine, newPicker(r.options.Fields).decodeLine
		if r.options.RejectCutRow {
			c.split = splitJSONLine
		}
	default:
		err = r.openCSV(start, c)
	}
	r.cutText(c, start, in)
	if r.Dump {
		r.Exported, r.decode = true, r.decodeDump()
	} else if r.Format != CSV && r.options.Array == "" {
		r.watchOuterObject(start)
	}
	return err
}

// openLines sets r up to take each line as a value, whatever bytes it has.
func (r *Reader) openLines(start sample, in io.Reader) {
	fields := newPicker(r.options.Fields)
	r.decode = func(_ *Piece, raw *rawRow, row *Row) error { return fields.pickInValue(raw.text, row) }
	r.cutText(&cutter{split: splitLine, unit: r.Unit()}, start, in)
}

func splitLine(text []byte, whole bool) cut {
	size := lineEnd(text, 0, whole)
	row := bytes.TrimSuffix(bytes.TrimSuffix(text[:size], []byte("\n")), []byte("\r"))
	return cut{size: size, count: 1, row: row, keep: true}
}

// readSample reads the start of a text. If that is all of it, the decompressors are released at once.
func (r *Reader) readSample(in io.Reader) (sample, error) {
	const smallFile = 2 << 10
	head, err := readUpTo(nil, in, sampleBytes, max(r.size+1, smallFile))
	if err != nil && err != io.EOF {
		return sample{}, fmt.Errorf("%s: %w", placeAfter(head), damaged(err))
	}
	if len(head) == sampleBytes {
		return sample{text: head}, nil
	}
	r.Close()
	r.verify = nil // the decompressors have reached their checksums
	return sample{text: head, whole: true}, nil
}

// placeAfter describes the place at which the start of a text ends, before its format is known.
func placeAfter(head []byte) string {
	return fmt.Sprintf("line %d, after %d bytes of content", countLines(head)+1, len(head))
}

// readUpTo appends to dst until it has limit bytes, or in returns an error, which may be io.EOF. If dst is too small,
// it first grows to the expected size, and then in proportion to what was read.
func readUpTo(dst []byte, in io.Reader, limit, expected int) (_ []byte, err error) {
	for len(dst) < limit && err == nil {
		if len(dst) == cap(dst) {
			dst = append(make([]byte, 0, min(max(4*len(dst), expected, 1), limit)), dst...)
		}
		var n int
		n, err = in.Read(dst[len(dst):min(cap(dst), limit)])
		dst = dst[:len(dst)+n]
	}
	return dst, err
}

// cutText sets r up to split a text with c. The text consists of start, which c then owns, and the rest of in.
func (r *Reader) cutText(c *cutter, start sample, in io.Reader) {
	c.rest, r.fill = start.text, c.fill
	if start.whole {
		c.err = io.EOF
	} else {
		c.in = in
	}
}

// asUTF8 returns a reader that converts raw to UTF-8. A byte order mark decides, or else Options.Encoding.
func (r *Reader) asUTF8(raw *bufio.Reader) io.Reader {
	given := r.options.Encoding
	if head, _ := raw.Peek(len(byteOrderMark)); textfile.HasMark(head) {
		return textfile.NewReader(raw)
	}
	if given == nil || given == encoding.Nop {
		return raw
	}
	_, err := given.NewEncoder().String(replacement)
	r.marksFaults = err != nil
	return given.NewDecoder().Reader(raw)
}

// checkUTF8 fails if a sample is not UTF-8, before any row is sent. Rejecting only its invalid rows would finish the
// file, and leave them out of a second run with --encoding. Damaged UTF-8 passes, if its valid characters have at
// least as many continuation bytes as there are invalid bytes.
func checkUTF8(start sample) error {
	text := start.text
	if !start.whole { // the sample may end within a character
		text = bytes.TrimRightFunc(text, func(r rune) bool { return r == utf8.RuneError })
	}
	if utf8.Valid(text) {
		return nil
	}
	if valid := bytes.ToValidUTF8(text, nil); len(valid)-utf8.RuneCount(valid) >= len(text)-len(valid) {
		return nil
	}
	at := slices.IndexFunc(slices.Collect(bytes.Lines(text)), func(line []byte) bool { return !utf8.Valid(line) })
	return fmt.Errorf("line %d: %w; --encoding utf-8 rejects such rows", at+1, errNotUTF8)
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
	size  int    // bytes consumed; 0 if more text is needed, which at the end means that the file is truncated
	count int64  // lines or rows consumed
	row   []byte // empty if the consumed text is not a row
	keep  bool   // true if row counts as a row even when it is empty
	err   error  // why the row is invalid
	// comment is true if the consumed text is a comment.
	comment bool
}

// cutter splits a text input into Pieces of whole rows.
type cutter struct {
	in    io.Reader
	split func(text []byte, whole bool) cut
	end   func() error // if set, returns an error unless the text may end here
	unit  string
	// onComment, if set, is called with each comment.
	onComment func(text []byte)
	// advice is appended to the error about a row that is cut off.
	advice string
	skip   int64 // the number of leading title and header lines to skip
	// growth is how many bytes each row gains when it is decoded.
	growth int

	count int64  // lines or rows consumed so far
	empty int    // the number of consecutive cuts without content
	rest  []byte // input that was read but not yet split into rows
	err   error  // the error, including io.EOF, that ended reading the input
}

func (c *cutter) fill(p *Piece) error {
	for len(p.rows) == 0 {
		if c.empty > maxEmptyLines {
			return fmt.Errorf("after %s %d: more than %d lines in a row are empty or comments: remove them", c.unit,
				c.count, maxEmptyLines)
		}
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
			c.rest = append(c.rest[:0], p.text...)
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
	if err == io.EOF && len(c.rest) > 0 {
		return fmt.Errorf("%s %d: the file is truncated: it ends in the middle of this %[1]s%[3]s", c.unit, c.count+1,
			c.advice)
	}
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
	if c.err != nil { // nothing follows c.rest, so a small input needs only a small piece
		size = min(size, len(c.rest))
	}
	p.text = slices.Grow(p.text, max(size-len(p.text), 0))
	if len(p.text) < min(size, len(c.rest)) {
		p.text = append(p.text, c.rest[len(p.text):min(size, len(c.rest))]...)
	}
	for len(p.text) < size && c.err == nil {
		var n int
		n, c.err = c.in.Read(p.text[len(p.text):size])
		p.text = p.text[:len(p.text)+n]
	}
}

func (c *cutter) cutRows(p *Piece) (used int) {
	for used < len(p.text) && len(p.rows) < pieceRows && len(p.rows)*c.growth < pieceGrowth && c.empty <= maxEmptyLines {
		next := c.split(p.text[used:], c.err == io.EOF && len(p.text) >= len(c.rest))
		if next.size == 0 {
			break
		}
		if (len(next.row) > 0 || next.keep) && c.count >= c.skip {
			p.rows = append(p.rows, rawRow{number: c.count + 1, text: next.row, err: next.err})
		}
		if next.comment && c.onComment != nil {
			c.onComment(p.text[used:][:next.size])
		}
		c.empty++
		if len(next.row) > 0 {
			c.empty = 0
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
