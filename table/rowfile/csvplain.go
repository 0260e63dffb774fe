package rowfile

import (
	"bytes"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

// decode converts a row to JSON, using the fast path decodePlain if possible.
func (t *table) decode(p *Piece, raw *rawRow, row *Row) error {
	if t.mayBePlain && !raw.last && raw.number != t.unitsLine && !bytes.Equal(raw.text, t.header) &&
		t.decodePlain(p, raw.text, row) {
		return nil
	}
	clear(row.Fields)
	return t.decodeAny(p, raw, row)
}

// preparePlain sets up decodePlain. Call it after the columns are chosen.
func (t *table) preparePlain() {
	t.mayBePlain = t.reader.options.Decimal == 0 && bytes.IndexByte([]byte(",;|\t"), t.delimiter) >= 0
	for c := range t.endsText {
		t.endsText[c] = c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf || c == int(t.delimiter)
	}
	for field, at := range t.picked {
		if at != noColumn {
			t.columns[at].fields = append(t.columns[at].fields, field)
		}
	}
}

// decodePlain is the single-pass fast path of decodeAny, for rows of unquoted ASCII cells that match their columns'
// types and need no escaping. If it returns false, the row must be decoded with decodeAny.
func (t *table) decodePlain(p *Piece, text []byte, row *Row) bool {
	out, at, separator := p.decoded, 0, byte('{')
	for i := range t.columns {
		c := &t.columns[i]
		end := t.plainEnd(c.kind, text, at)
		if end != len(text) && jsonscan.ByteAt(text, end) != t.delimiter {
			return false
		}
		value := text[at:end]
		switch out = append(append(out, separator), c.label...); {
		case len(value) == 0 && (c.unnamed || c.keepsEmpty || t.escape == EscapePostgres),
			c.noThousands && mayMarkThousands(value):
			return false
		case len(value) == 0:
			out, value = append(out, "null"...), nil
		case c.kind == Text:
			out = append(append(append(out, '"'), value...), '"')
		default:
			out = append(out, value...)
		}
		for _, field := range c.fields {
			row.Fields[field] = value
		}
		at, separator = end+1, ','
	}
	if at <= len(text) {
		return false
	}
	out = append(out, '}')
	row.Value, p.decoded = out[len(p.decoded):], out
	return true
}

// plainEnd returns the position after a value that decodePlain can handle, or jsonscan.Invalid.
func (t *table) plainEnd(kind Type, text []byte, at int) int {
	end := at
	switch {
	case at >= len(text) || text[at] == t.delimiter:
	case kind == Number:
		if end = jsonscan.SkipNumber(text, at); end-at > safeDigits && !isNumber(text[at:end]) {
			return jsonscan.Invalid
		}
	case kind == Boolean:
		return max(jsonscan.SkipWord(text, at, "true"), jsonscan.SkipWord(text, at, "false"))
	default:
		for end < len(text) && !t.endsText[text[end]] {
			end++
		}
		if text[at] == ' ' || jsonscan.ByteAt(text, end-1) == ' ' {
			return jsonscan.Invalid
		}
	}
	return end
}
