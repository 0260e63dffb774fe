package rowfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/query/records"
)

// SinkSample is what the first rows of a sink's file show.
type SinkSample struct {
	Fits       bool     // the rows are the sink's envelopes, or its lines of Base64
	Records    bool     // they are envelopes that ordinary data does not resemble
	Timed      bool     // the sink has stored timestamps
	Strings    bool     // some bare values are JSON strings
	Encoded    []string // the parts of the records that may be either text or bytes in Base64
	HasOffsets bool     // the sink has stored the offsets of the records
	Unsure     bool     // no value shows whether the values are in Base64, so another file may
}

// SampleSink consumes the first rows of a Reader from OpenSink.
func (r *Reader) SampleSink() (s SinkSample, err error) {
	p := new(Piece)
	if err := r.Next(p); err != nil {
		s.Fits = errors.Is(err, errUnclearRows) && r.options.Sink.envelope.valueAlone
		return s, err
	}
	var keys, values, headers base64Guess
	intact := true
	r.options.EmptyValues = Tombstones     // either choice gives the same sample
	_ = r.Decode(p, func(row *Row) error { // fails only if this function does
		if row.Err != nil {
			intact = false
			return nil
		}
		s.Records = s.Records || r.Dump && records.LooksLikeRecord(row.Text)
		s.Timed = s.Timed || !row.Record.Timestamp.IsZero()
		s.Strings = s.Strings || r.Format == JSONLines && row.Value != nil && row.Text[0] == '"'
		keys.add(row.Record.Key)
		values.add(row.Record.Value)
		s.HasOffsets = s.HasOffsets || row.Record.Offset >= 0
		for _, header := range row.Record.Headers {
			headers.add(header.Value)
		}
		return nil
	})
	if r.sink.cells != nil {
		s.Fits = intact
		return s, nil
	}
	s.Fits, s.Encoded = r.Dump, r.encodedParts(keys, values, headers)
	s.Unsure = r.options.Base64 == nil && r.isUntyped() && !values.invalid && s.Encoded == nil
	return s, nil
}

// encodedParts names the parts that look like Base64, unless the file or the options tell text from bytes.
func (r *Reader) encodedParts(keys, values, headers base64Guess) (parts []string) {
	if r.options.Base64 != nil {
		return nil
	}
	untyped := r.isUntyped()
	if untyped && keys.isLikely() {
		parts = append(parts, keyField)
	}
	if untyped && (values.isLikely() || values.mixed && !values.invalid) { // keys are often random words, values rarely
		parts = append(parts, valueField)
	}
	if headers.isLikely() {
		parts = append(parts, headersField)
	}
	return parts
}

// isUntyped reports whether a sink's file has keys and values of text and of bytes in the same form.
func (r *Reader) isUntyped() bool {
	return (r.Format == JSONLines || r.Format == JSON) && (!r.Dump || r.options.Sink.envelope.valueInBase64 == "")
}

// base64Guess tells Base64 from words that happen to consist of its characters.
type base64Guess struct {
	seen, invalid, padded, noise bool
	mixed                        bool // a text has both cases, unlike a word or a hexadecimal number
}

func (g *base64Guess) add(text []byte) {
	if len(text) == 0 || g.invalid {
		return
	}
	content, err := base64.StdEncoding.Strict().AppendDecode(nil, text)
	g.seen, g.invalid, g.padded = true, err != nil, g.padded || text[len(text)-1] == '='
	// The serializers of a schema registry start with a zero byte.
	g.noise = g.noise || len(content) < 6 || content[0] != 0 && isBinaryText(content)
	g.mixed = g.mixed || bytes.ContainsFunc(text[1:], unicode.IsUpper) &&
		bytes.ContainsFunc(bytes.TrimPrefix(text, []byte("0x")), unicode.IsLower)
}

func (g *base64Guess) isLikely() bool { return g.seen && !g.invalid && (g.padded || !g.noise) }

func isBinaryText(text []byte) bool {
	return !utf8.Valid(text) || bytes.ContainsFunc(text, func(r rune) bool { return r < '\t' })
}

// CountRows consumes a Reader from OpenSink. doubtful is the number of the first line that may be a part of a value
// with a line feed, or 0. Only a JSON object or array shows where it ends.
func (r *Reader) CountRows() (rows, doubtful int64, err error) {
	p := new(Piece)
	for err = r.Next(p); err == nil; err = r.Next(p) {
		rows += int64(len(p.rows))
		for i := 0; i < len(p.rows) && doubtful == 0 && r.Format == Bytes && r.options.Separator == nil; i++ {
			if !r.isWholeValue(p.rows[i].text) {
				doubtful = p.rows[i].number
			}
		}
	}
	if err == io.EOF {
		err = nil
	}
	return rows, doubtful, err
}

func (r *Reader) isWholeValue(line []byte) bool {
	record := kgo.Record{Value: line}
	if c := r.sink.cells; c != nil {
		record.Value = nil
		if c.read(line, &record) != nil {
			return false
		}
	}
	first := jsonscan.ByteAt(record.Value, 0)
	return record.Value == nil && r.sink.cells != nil || (first == '{' || first == '[') && jsonscan.Valid(record.Value)
}
