package rowfile

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
)

// wholeFile is the format of a file that is one value.
const wholeFile = "whole"

// sinkFormat is what the name of a file of an S3 sink says about its format.
type sinkFormat struct {
	text       string // JSONLines, Bytes, CSV or wholeFile; "" if the content must tell
	detect     bool   // the content may be compressed, Avro or Parquet; raw bytes could only look like that
	binary     bool   // the content must be Avro or Parquet
	compressed bool   // the name says so, so that an empty file is truncated
	snappy     bool   // the name says so
	keys       bool   // it is a .keys file
	empty      bool   // it is a wholeFile without bytes
	cells      *cells // set if the content has shown that it is Aiven's CSV
}

func (l *SinkLayout) formatOf(name string) sinkFormat {
	name = strings.ToLower(name)
	packing := path.Ext(name)
	packed := slices.Contains([]string{".gz", ".zst", ".zstd", ".bz2", ".lz4", ".zip", ".snappy"}, packing)
	if packed {
		name = strings.TrimSuffix(name, packing)
	}
	if path.Ext(name) == ".avro" || path.Ext(name) == ".parquet" {
		return sinkFormat{detect: true, binary: true, snappy: packing == ".snappy"}
	}
	text := cmp.Or(l.texts[path.Ext(name)], l.texts[""])
	return sinkFormat{text: text, detect: packed || text != Bytes && text != wholeFile, compressed: packed,
		snappy: packing == ".snappy"}
}

// IsUnescaped reports whether a line feed within a value would split that value in the sink's file with this name.
func (o *Options) IsUnescaped(name string) bool {
	format := o.Sink.formatOf(name)
	return format.text == Bytes || format.text == "" && !format.binary && o.hasRawValues()
}

// openSinkFile sets r up to read the rows of one file, without guessing at its text.
func (r *Reader) openSinkFile(in io.Reader, format sinkFormat) error {
	if format.snappy {
		in = unpackXerial(in)
	}
	r.sink = &format
	if !format.detect {
		return r.openSinkLines(bufio.NewReader(in))
	}
	return r.open(in)
}

func (r *Reader) openSinkLines(in io.Reader) error {
	start, err := r.readSample(in)
	if err != nil {
		return err
	}
	fields, c := newPicker(r.options.Fields), new(cutter)
	text := r.sink.text
	if text == "" {
		text = r.options.sinkText(start)
	}
	r.Format, r.decode = Bytes, func(_ *Piece, raw *rawRow, row *Row) error {
		row.Value = raw.text
		return nil
	}
	switch {
	case text == JSONLines:
		r.Format, c.split, r.decode = JSONLines, splitSinkJSON, fields.decodeSinkJSON
	case text == JSON:
		values := new(jsonValues)
		r.Format, c.split, c.end, r.decode = JSON, values.split, values.end, fields.decodeSinkJSON
	case text == wholeFile && len(start.text) == 0: // the sink writes nothing for null
		r.Format, c.split, r.decode, start.text = JSONLines, splitSinkJSON, fields.decodeSinkJSON, []byte("null")
		r.sink.empty = true
	case text == wholeFile:
		c.split = splitNowhere
	case text == Bytes:
		c.split, c.advice = splitSinkValues, "; if the sink has another format.bytearray.separator, pass --separator"
		if r.options.Separator != nil {
			c.split = splitAfter(r.options.Separator)
		}
	case r.sink.text == CSV:
		return errors.New("the sink's CSV does not have the records' values: --layout plain imports its rows as JSON")
	default:
		if r.sink.cells, err = newCells(r.options, start.text); err != nil {
			return err
		}
		// The sink writes line feeds only between records, so an empty last line is one.
		c.split, in = r.sink.cells.split, io.MultiReader(in, strings.NewReader("\n"))
		if start.whole {
			start.text = append(start.text, '\n')
		}
	}
	c.unit = r.Unit()
	r.cutText(c, start, in)
	return nil
}

// sinkText returns the format of a sink's text whose name does not tell it.
func (o *Options) sinkText(start sample) string {
	first, _, _ := bytes.Cut(start.text, []byte("\n"))
	switch c := jsonscan.ByteAt(first, 0); {
	case o.Sink.envelope == nil:
		return linesFormat(start)
	case o.Columns != nil, c != '{' && c != '[' && c != '"' && string(first) != "null":
		return CSV
	case c != '[':
		return JSONLines
	}
	if w, fits := o.Sink.envelope.scan(first[1:]); fits && w.get(valueField) != nil || !jsonscan.Valid(first) {
		return JSON
	}
	return JSONLines
}

// linesFormat returns JSONLines if most sampled lines are JSON, and otherwise Bytes.
func linesFormat(start sample) string {
	balance := 0
	for line := range bytes.Lines(start.text) {
		if jsonscan.Valid(line) {
			balance++
		} else {
			balance--
		}
	}
	if balance < 0 {
		return Bytes
	}
	return JSONLines
}

// splitSinkBytes makes a row of every line. The sink ends each row with a line feed, so one without it is cut off.
func splitSinkBytes(text []byte, _ bool) cut {
	size := lineEnd(text, 0, false)
	return cut{size: size, count: 1, row: text[:max(size-1, 0)], keep: true}
}

// splitSinkValues is like splitSinkBytes, but keeps indented JSON whole.
func splitSinkValues(text []byte, whole bool) cut {
	next := splitSinkBytes(text, whole)
	opens := func(c byte) bool { return c == '{' || c == '[' }
	if line := bytes.TrimSpace(next.row); len(line) == 0 || !opens(text[0]) || !opens(line[len(line)-1]) {
		return next
	}
	end := valueEnd(text)
	if next.size = lineEnd(text, end, false); end == 0 || next.size == 0 {
		return cut{}
	}
	if next.row, next.count = text[:next.size-1], int64(countLines(text[:next.size])); !jsonscan.Valid(next.row) {
		next.err = errors.New(`it starts like indented JSON, but is invalid: --separator '\n' takes each line as a value`)
	}
	return next
}

// splitAfter returns a function that makes a row of everything before each separator.
func splitAfter(separator []byte) func([]byte, bool) cut {
	return func(text []byte, _ bool) cut {
		row, _, found := bytes.Cut(text, separator)
		if !found {
			return cut{}
		}
		return cut{size: len(row) + len(separator), count: 1, row: row, keep: true}
	}
}

// splitNowhere makes one row of the whole input.
func splitNowhere(text []byte, whole bool) cut {
	if !whole {
		return cut{}
	}
	return cut{size: len(text), count: 1, row: text}
}

// splitSinkJSON is like splitSinkBytes. It also accepts CRLF, which the sink writes on Windows, and a last line without
// a line feed if its value is evidently whole.
func splitSinkJSON(text []byte, whole bool) cut {
	next := splitSinkBytes(text, whole)
	if last := text[len(text)-1]; next.size == 0 && whole && (last < '0' || last > '9') && jsonscan.Valid(text) {
		next.size, next.row = len(text), text
	}
	next.row = bytes.TrimSuffix(next.row, []byte("\r"))
	return next
}

// decodeSinkJSON validates a line. The sink writes null only for a tombstone.
func (p picker) decodeSinkJSON(piece *Piece, raw *rawRow, row *Row) error {
	trimmed := rawRow{text: bytes.Trim(raw.text, " \t\r")}
	if err := p.decodeLine(piece, &trimmed, row); err != nil {
		return err
	}
	row.Value = raw.text
	if string(trimmed.text) == "null" {
		row.Value = nil
	}
	return nil
}

// contentOf returns the original bytes of a key or value that is valid JSON in raw: the content of a string or of Avro
// bytes, nil for null, and otherwise the JSON.
func contentOf(raw *rawRow) []byte {
	content := textOf(bytes.TrimSpace(raw.text))
	if raw.base64 {
		content, _ = base64.StdEncoding.AppendDecode([]byte{}, content) // takeAvro has encoded it
	}
	return content
}
