package rowfile

import (
	"bytes"
	"errors"

	"github.com/firnlog/firn/internal/jsonscan"
)

// maxColumns limits the cells of a row, each of which takes 32 bytes. It is four times the limit of spreadsheets.
const maxColumns = 1 << 16

var errQuote = errors.New(`a quote is not closed, or text follows it: inside quotes, write " as ""`)

// dialect splits CSV text into rows and cells. Unlike encoding/csv, it finds the end of a row without decoding the row,
// and a stray quote invalidates only one line rather than the rest of the file.
type dialect struct {
	delimiter  byte
	keepSpaces bool
	escape     Escape // never EscapeBackslash
}

type cell struct {
	text   []byte
	quoted bool
}

func (d dialect) split(text []byte, whole bool) cut {
	if d.escape == EscapePostgres {
		return splitPostgres(text, whole)
	}
	next := cut{size: lineEnd(text, 0, whole), count: 1}
	for at := 0; next.size > 0; {
		quote := bytes.IndexByte(text[at:next.size], '"')
		if quote < 0 {
			break
		}
		if at += quote + 1; !d.endsAtBoundary(text[:at-1]) {
			continue
		}
		closing, end := d.closingQuote(text, at)
		switch {
		case end == len(text) && !whole && len(text) <= MaxRowBytes:
			return cut{}
		case closing != jsonscan.Invalid:
			at = end
			if closing >= next.size {
				next.count += int64(countLines(text[next.size-1 : closing]))
				next.size = lineEnd(text, end, whole)
			}
		case d.delimiter != '\t': // most TSV writers do not escape quotes
			next.err, at = errQuote, next.size
			if d.escape == "" && hasEscapedQuote(text[:next.size]) {
				next.err = errBackslashQuote
			}
		}
	}
	next.row = d.content(text[:next.size])
	return next
}

// content returns a row without its line ending and byte order mark. It returns nil if all its cells are blank, or if
// it is a Markdown code fence.
func (d dialect) content(row []byte) []byte {
	const endOfFile = 0x1a // the DOS end-of-file marker
	for len(row) > 0 && (row[len(row)-1] == '\n' || row[len(row)-1] == '\r') {
		row = row[:len(row)-1]
	}
	for _, c := range row {
		if c != d.delimiter && c != ' ' && c != '\t' && c != endOfFile && !isFence(row) {
			return bytes.TrimPrefix(row, []byte(byteOrderMark))
		}
	}
	return nil
}

func (d dialect) isPadding(c byte) bool { return c == ' ' && d.delimiter != ' ' }

// endsAtBoundary reports whether a row prefix ends where a new cell begins.
func (d dialect) endsAtBoundary(start []byte) bool {
	at := len(start) - 1
	for d.isPadding(jsonscan.ByteAt(start, at)) {
		at--
	}
	return at < 0 || start[at] == d.delimiter
}

// closingQuote returns the position of the quote that closes a cell, or jsonscan.Invalid. end is where the scan
// stopped: for a valid cell, at the delimiter or line end.
func (d dialect) closingQuote(text []byte, at int) (closing, end int) {
	for {
		quote := bytes.IndexByte(text[at:], '"')
		if quote < 0 {
			return jsonscan.Invalid, len(text)
		}
		if at += quote + 1; d.escape == EscapeSpark && endsWithEscape(text[:at-1]) {
			continue
		}
		if jsonscan.ByteAt(text, at) != '"' {
			break
		}
		at++
	}
	end = at
	for d.isPadding(jsonscan.ByteAt(text, end)) || jsonscan.ByteAt(text, end) == '\r' {
		end++
	}
	if end < len(text) && text[end] != d.delimiter && text[end] != '\n' {
		return jsonscan.Invalid, end
	}
	return at - 1, end
}

// cut splits row into cells and stores them in p.cells. Their text aliases row or p.decoded. What follows maxColumns
// cells becomes one more.
func (d dialect) cut(p *Piece, row []byte) {
	if d.escape == EscapePostgres {
		d.cutPostgres(p, row)
		return
	}
	cells := p.cells[:0]
	for at := 0; at <= len(row); {
		if len(cells) == maxColumns {
			cells = append(cells, cell{text: row[at:]})
			break
		}
		start := at
		for d.isPadding(jsonscan.ByteAt(row, start)) {
			start++
		}
		if jsonscan.ByteAt(row, start) == '"' {
			if closing, end := d.closingQuote(row, start+1); closing != jsonscan.Invalid {
				cells, at = append(cells, cell{text: d.unquote(p, row[start+1:closing]), quoted: true}), end+1
				continue
			}
		}
		end := len(row)
		if size := bytes.IndexByte(row[start:], d.delimiter); size >= 0 {
			end = start + size
		}
		text := row[at:end]
		if !d.keepSpaces {
			text = row[start:end]
			for jsonscan.ByteAt(text, len(text)-1) == ' ' {
				text = text[:len(text)-1]
			}
		}
		cells, at = append(cells, cell{text: text}), end+1
	}
	p.cells = cells
}

// unquote unescapes the text between two quotes.
func (d dialect) unquote(p *Piece, text []byte) []byte {
	if d.escape == EscapeSpark && bytes.IndexByte(text, '\\') >= 0 {
		return p.unquoteSpark(text)
	}
	return p.undouble(text)
}

// undouble replaces each "" with one quote.
func (p *Piece) undouble(text []byte) []byte {
	quote := bytes.IndexByte(text, '"')
	if quote < 0 {
		return text
	}
	start := len(p.decoded)
	for ; quote >= 0; quote = bytes.IndexByte(text, '"') {
		p.decoded, text = append(p.decoded, text[:quote+1]...), text[quote+2:]
	}
	p.decoded = append(p.decoded, text...)
	return p.decoded[start:]
}
