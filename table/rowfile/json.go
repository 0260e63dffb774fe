package rowfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

func splitJSONLine(text []byte, whole bool) cut {
	size := lineEnd(text, 0, whole)
	row := bytes.TrimSpace(bytes.TrimPrefix(text[:size], []byte(byteOrderMark)))
	if isRemark(row) {
		return cut{size: size, count: 1, comment: size > 0 && !isFence(row)}
	}
	return cut{size: size, count: 1, row: bytes.TrimSuffix(row, []byte(","))}
}

// splitWholeJSONLine is like splitJSONLine, but does not take a last line that is cut off for a malformed row.
func splitWholeJSONLine(text []byte, whole bool) cut {
	next := splitJSONLine(text, whole)
	if next.size == len(text) && text[len(text)-1] != '\n' && len(next.row) > 0 && !jsonscan.Valid(next.row) &&
		errors.Is(json.NewDecoder(bytes.NewReader(next.row)).Decode(new(json.RawMessage)), io.ErrUnexpectedEOF) {
		return cut{}
	}
	return next
}

func isRemark(line []byte) bool {
	return jsonscan.ByteAt(line, 0) == '#' || bytes.HasPrefix(line, []byte("//")) || isFence(line)
}

// openJSON sets up JSON parsing, and returns the part of head where the rows begin.
func (r *Reader) openJSON(head []byte, c *cutter) ([]byte, error) {
	values := &jsonValues{rejectCut: r.options.RejectCutRow}
	c.split, c.end, r.decode = values.split, values.end, newPicker(r.options.Fields).decodeValue
	if r.options.Array == "" {
		return head, nil
	}
	decoder := json.NewDecoder(bytes.NewReader(head))
	found := true
	for name := range strings.SplitSeq(r.options.Array, ".") {
		found, values.outer = found && enterField(decoder, name), values.outer+1
	}
	if token, _ := decoder.Token(); !found || token != json.Delim('[') {
		return nil, fmt.Errorf("--rows: no array %q starts in the first %d MiB", r.options.Array, sampleBytes>>20)
	}
	return head[decoder.InputOffset()-1:], nil
}

// enterField moves a decoder from before an object to before the value of one of its fields.
func enterField(decoder *json.Decoder, name string) bool {
	if token, _ := decoder.Token(); token != json.Delim('{') {
		return false
	}
	for decoder.More() {
		if token, _ := decoder.Token(); token == name {
			return true
		}
		if decoder.Decode(new(json.RawMessage)) != nil {
			break
		}
	}
	return false
}

// watchOuterObject arranges for noteOuterObject to be called if the whole input is a single JSON object. If the input
// is longer than the sample, that happens when the first piece is read.
func (r *Reader) watchOuterObject(start sample) {
	if start.whole {
		r.noteOuterObject(start.text)
		return
	}
	if jsonscan.ByteAt(start.text, jsonscan.SkipSpace(start.text, 0)) != '{' {
		return
	}
	fill := r.fill
	r.fill = func(p *Piece) error {
		r.fill = fill
		err := fill(p)
		if err == nil && p.rows[0].last {
			r.noteOuterObject(p.rows[0].text)
		}
		return err
	}
}

// noteOuterObject warns if text is a single JSON object that appears to wrap a table: either an array of objects, as in
// API responses, or the output of pandas without orient="records".
func (r *Reader) noteOuterObject(text []byte) {
	if text = bytes.TrimSpace(text); jsonscan.ByteAt(text, 0) != '{' || !jsonscan.Valid(text) {
		return
	}
	var members, alike, split int
	var first string
	var hasRows bool
	jsonscan.Members(text, func(name, value []byte) {
		if value[0] == '[' && jsonscan.ByteAt(value, jsonscan.SkipSpace(value, 1)) == '{' {
			hasRows = true
			r.note(fmt.Sprintf("it is one object, so it becomes one record; --rows %s makes a record of each element of that "+
				"field", name))
		}
		if value[0] == '[' && (string(name) == `"columns"` || string(name) == `"data"`) {
			split++
		}
		members++
		if alike < members-1 { // the columns of a table would all be alike
			return
		}
		outline := outlineOf(value)
		if members == 1 {
			first = outline
		}
		if outline != "" && outline == first {
			alike++
		}
	})
	if !hasRows && (split == 2 || alike == members && (members > 1 || strings.HasPrefix(first, `"0"`))) {
		r.note(`it is one object, so one record; if it is a table from pandas, write it with to_json(orient="records")`)
	}
}

// outlineOf returns an object's member names or an array's length, and "" for other values. The columns of a table
// written by pandas all have the same outline.
func outlineOf(value []byte) string {
	var outline []byte
	var elements []unread
	if value[0] == '{' {
		jsonscan.Members(value, func(name, _ []byte) { outline = append(outline, name...) })
	} else if value[0] == '[' && json.Unmarshal(value, &elements) == nil && len(elements) > 0 {
		outline = fmt.Append(nil, len(elements))
	}
	return string(outline)
}

// unread is a JSON value that takes no memory.
type unread struct{}

// UnmarshalJSON implements json.Unmarshaler.
func (*unread) UnmarshalJSON([]byte) error { return nil }

// jsonValues splits a sequence of JSON values into rows. Each element of a top-level array is a row.
type jsonValues struct {
	outer     int  // with Options.Array, the objects around that array that are not yet closed
	rejectCut bool // see Options.RejectCutRow
	inArray   bool
	done      bool // the array of Options.Array has ended
}

var errAfterRows = errors.New("it follows the object that --rows reads: put each such object into a file of its own")

func (j *jsonValues) split(text []byte, whole bool) cut {
	switch c := text[0]; {
	case c == ',' || c <= ' ':
		return cut{size: jsonscan.SkipSpace(text, 1)}
	case j.done && j.outer > 0:
		return j.skipMember(text)
	case c == '[' && !j.inArray && !j.done, c == ']' && j.inArray:
		j.inArray, j.done = c == '[', c == ']' && j.outer > 0
		return cut{size: 1}
	case c == '#' || c == '/' || c == '`':
		if size := lineEnd(text, 0, whole); size == 0 || isRemark(bytes.TrimSpace(text[:size])) {
			return cut{size: size, comment: size > 0 && c != '`'}
		}
	}
	return j.splitValue(text, whole)
}

// skipMember passes over a field that follows the array of rows, or over the end of an object around it.
func (j *jsonValues) skipMember(text []byte) cut {
	if text[0] == '}' {
		j.outer--
		return cut{size: 1}
	}
	return cut{size: valueEnd(text)}
}

func (j *jsonValues) splitValue(text []byte, whole bool) cut {
	size := valueEnd(text)
	if stray := !j.inArray && text[0] != '{'; size == 0 && whole && (stray || j.rejectCut) {
		j.inArray = false // keep end from reporting the truncation a second time
		return cut{size: len(text), count: 1, row: text, err: errors.New("the file ends in the middle of this value")}
	}
	next := cut{size: size, count: 1, row: bytes.TrimSpace(text[:size])}
	if j.done {
		next.err = errAfterRows
	}
	return next
}

func (j *jsonValues) end() error {
	if j.inArray {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// valueEnd finds the end of a value by its brackets alone, so that it also works for malformed JSON. It returns 0 if
// more text is needed.
func valueEnd(text []byte) int {
	for at, depth := 0, 0; at < len(text); at++ {
		switch text[at] {
		case '"':
			for at = jsonscan.SkipPlain(text, at+1); at < len(text) && text[at] != '"' && text[at] != '\n'; {
				if text[at] == '\\' {
					at++
				}
				at = jsonscan.SkipPlain(text, at+1)
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth <= 0 {
				return max(at+1+depth, 1)
			}
		case ',', '\n':
			if depth == 0 {
				return at
			}
		}
	}
	return 0
}

// picker holds the names of the fields to extract from each JSON row.
type picker [][]byte

func newPicker(names []string) picker {
	p := make(picker, len(names))
	for i, name := range names {
		p[i] = []byte(name)
	}
	return p
}

// decodeLine validates a JSON row and picks its fields. The text becomes the value unchanged.
func (p picker) decodeLine(_ *Piece, raw *rawRow, row *Row) error {
	if !utf8.Valid(raw.text) {
		return errNotUTF8
	}
	if !p.pick(raw.text, row.Fields) {
		return fmt.Errorf("it is %w", jsonscan.Fault(raw.text))
	}
	row.Value = raw.text
	return nil
}

// decodeValue is like decodeLine, but compacts a value that spans several lines.
func (p picker) decodeValue(piece *Piece, raw *rawRow, row *Row) error {
	if err := p.decodeLine(piece, raw, row); err != nil || bytes.IndexByte(raw.text, '\n') < 0 {
		return err
	}
	start, out := len(piece.decoded), bytes.NewBuffer(piece.decoded)
	err := json.Compact(out, raw.text)
	piece.decoded = out.Bytes()
	row.Value = piece.decoded[start:]
	return err
}

// pick stores in fields the value of each field named in p, and reports whether text is valid JSON.
func (p picker) pick(text []byte, fields [][]byte) bool {
	if len(p) == 0 || jsonscan.ByteAt(text, 0) != '{' {
		return jsonscan.SkipValue(text, 0) == len(text)
	}
	end := jsonscan.Members(text, func(name, value []byte) {
		for i, wanted := range p {
			if bytes.Equal(name[1:len(name)-1], wanted) {
				fields[i] = value
			}
		}
	})
	for i, value := range fields {
		if value == nil {
			value = lookUp(text, p[i])
		}
		fields[i] = textOf(value)
	}
	return end == len(text)
}

// lookUp returns the raw value at a dotted path in a JSON object, or nil. It unescapes member names, and falls back to
// a case-insensitive match.
func lookUp(object, path []byte) (found []byte) {
	outer, inner, nested := bytes.Cut(path, []byte("."))
	jsonscan.Members(object, func(name, value []byte) {
		switch name = textOf(name); {
		case bytes.Equal(name, path), found == nil && bytes.EqualFold(name, path):
			found = value
		case found == nil && nested && value[0] == '{' && bytes.EqualFold(name, outer):
			found = lookUp(value, inner)
		}
	})
	return found
}

// textOf returns the content of a JSON string, nil for null, and any other value unchanged.
func textOf(value []byte) []byte {
	switch {
	case len(value) == 0 || value[0] == 'n':
		return nil
	case value[0] != '"':
		return value
	case bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1]
	}
	var text string
	_ = json.Unmarshal(value, &text) // already validated
	return []byte(text)
}
