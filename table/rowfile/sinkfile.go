package rowfile

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"io"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

// sinkFormat is what the name of a file of the S3 sink says about its format.
type sinkFormat struct {
	text       string // JSONLines or Bytes, if the file has a row in each line; "" if the content must tell
	detect     bool   // the content may be compressed, Avro or Parquet; raw bytes could only look like that
	binary     bool   // the content must be Avro or Parquet
	compressed bool   // the name says so, so that an empty file is truncated
	keys       bool   // it is a .keys file
}

// sinkFormatOf takes an unknown extension for that of ByteArrayFormat, which has a setting for it.
func sinkFormatOf(name string) sinkFormat {
	name = strings.ToLower(name)
	packed := slices.Contains([]string{".gz", ".zst", ".zstd", ".bz2", ".lz4", ".zip"}, path.Ext(name))
	if packed {
		name = strings.TrimSuffix(name, path.Ext(name))
	}
	switch path.Ext(name) {
	case ".json", ".jsonl", ".ndjson":
		return sinkFormat{text: JSONLines, detect: true, compressed: packed}
	case ".avro", ".parquet":
		return sinkFormat{detect: true, binary: true}
	}
	return sinkFormat{text: Bytes, detect: packed, compressed: packed}
}

// openSinkFile sets r up to read the rows of one file, without guessing at its text.
func (r *Reader) openSinkFile(in io.Reader, format sinkFormat) error {
	if r.sink = &format; !format.detect {
		return r.openSinkLines(bufio.NewReader(in))
	}
	return r.open(in)
}

func (r *Reader) openSinkLines(in *bufio.Reader) error {
	start, err := r.readSample(in)
	if err != nil {
		return err
	}
	if r.Format = r.sink.text; r.Format == "" {
		r.Format = linesFormat(start)
	}
	fields := newPicker(r.options.Fields)
	c := &cutter{split: splitSinkJSON, unit: r.Unit()}
	if r.decode = fields.decodeSinkJSON; r.Format == Bytes {
		c.split = splitSinkBytes
		r.decode = func(_ *Piece, raw *rawRow, row *Row) error { return fields.pickInValue(raw.text, row) }
		if !utf8.Valid(start.text[:bytes.LastIndexByte(start.text, '\n')+1]) || bytes.IndexByte(start.text, 0) >= 0 {
			r.note("it has binary data, and each line becomes a record: the sink does not escape line feeds, so one " +
				"within a value splits that value")
		}
	}
	r.cutText(c, start, in)
	return nil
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

// decodeSinkJSON validates a line, which becomes the value unchanged. The sink writes null only for a tombstone.
func (p picker) decodeSinkJSON(piece *Piece, raw *rawRow, row *Row) error {
	trimmed := rawRow{text: bytes.Trim(raw.text, " \t\r")}
	if err := p.decodeLine(piece, &trimmed, row); err != nil {
		return err
	}
	if row.Value = raw.text; string(trimmed.text) == "null" {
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
