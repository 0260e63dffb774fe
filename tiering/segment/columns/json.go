package columns

import (
	"bytes"
	"cmp"
)

// JSON is only lexed here, not validated: whatever is taken for a name or a cell, the pieces add up to the text.

// isJSON reports whether a text starts like an object or a list, possibly after the id of a schema.
func isJSON(text []byte) bool {
	const idSize = 5
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') || len(text) > idSize && text[0] == 0 && text[idSize] == '{'
}

func isBare(b byte) bool { return b-'0' <= 9 || b == '-' || b == 't' || b == 'f' }

// lex finds the next cell of a text, and its column. It returns the size of the fixed text before it, which includes
// nulls. The column is nil if the text has no further cell. found is false if there are too many columns.
func (g *graph) lex(from *column, text []byte) (size int, to *column, found bool) {
	at := from.place
	if from.class == classString {
		size = min(1, len(text)) // the closing quote
	}
	for size < len(text) {
		b := text[size]
		if isBare(b) {
			to = g.column(at, classBare)
			return size, to, to != nil
		}
		size++
		switch b {
		case '{':
			at = g.child(at, nil)
		case '}':
			at = cmp.Or(at.parent, at)
		case '"':
			end := size + cellSize(text[size:], classString)
			if end == len(text) || !bytes.HasPrefix(bytes.TrimLeft(text[end+1:], " \t\r\n"), []byte(":")) {
				to = g.column(at, classString)
				return size, to, to != nil
			}
			at, size = g.child(cmp.Or(at.parent, at), text[size:end]), end+1
		}
	}
	return size, nil, true
}

// cellSize returns the size of the cell at the start of text.
func cellSize(text []byte, class int) (size int) {
	if class == classBare {
		for size < len(text) && (text[size]-'0' <= 9 || text[size]|0x20-'a' <= 'z'-'a' || text[size] == '.' ||
			text[size] == '-' || text[size] == '+') {
			size++
		}
		return size
	}
	for ; ; size++ {
		quote := bytes.IndexByte(text[size:], '"')
		if quote < 0 {
			return len(text)
		}
		size += quote
		if escapes := size - len(bytes.TrimRight(text[:size], `\`)); escapes%2 == 0 {
			return size
		}
	}
}
