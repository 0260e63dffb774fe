package rowfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

// The kinds of companions, as their names spell them.
const (
	keysPart    = ".keys"
	headersPart = ".headers"
)

var errHeaders = errors.New(`it is not a list of headers, each with "key" and "value"`)

// companion is a cursor over the rows of a .keys or .headers file of the S3 sink.
type companion struct {
	name   string
	part   string
	reader *Reader
	ahead  []companionRow
}

type companionRow struct {
	text    []byte // the raw row
	key     []byte
	shape   *schema.Binary // of key
	headers []kgo.RecordHeader
	err     error // why the row is malformed
}

// openCompanion opens a file that belongs to the file of values with the given name.
func (r *Reader) openCompanion(in io.Reader, name, part string) (*companion, error) {
	options := Options{Sink: r.options.Sink, Separator: r.options.Separator, Cache: r.options.Cache,
		LocateBinary: r.options.LocateBinary}
	c := &companion{name: "its " + part + " file", part: part, reader: newReader(options)}
	format := sinkFormat{detect: true}
	if named, ok := in.(interface{ Name() string }); ok {
		c.name = filepath.Base(named.Name())
		format = options.Sink.formatOf(c.name)
	} else if part == headersPart {
		format.text = JSONLines
	} else if options.Sink.formatOf(name).text == Bytes {
		format.text = Bytes
	}
	format.keys = part == keysPart
	if err := c.reader.openSinkFile(in, format); err != nil {
		c.close()
		return nil, fmt.Errorf("%s: %w", c.name, err)
	}
	return c, nil
}

func (c *companion) close() {
	if c != nil {
		c.reader.Close()
	}
}

// next returns the next row, or io.EOF. The row stays valid.
func (c *companion) next() (*companionRow, error) {
	if len(c.ahead) == 0 {
		p := new(Piece)
		if err := c.reader.Next(p); err == io.EOF {
			return nil, err
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		c.ahead = make([]companionRow, 0, p.Len())
		_ = c.reader.Decode(p, func(row *Row) error { // fails only if this function does
			c.ahead = append(c.ahead, c.convert(&p.rows[len(c.ahead)], row))
			return nil
		})
	}
	row := &c.ahead[0]
	c.ahead = c.ahead[1:]
	return row, nil
}

func (c *companion) convert(raw *rawRow, row *Row) companionRow {
	converted := companionRow{text: raw.text, err: row.Err}
	switch {
	case row.Err != nil:
	case c.part == headersPart:
		converted.headers, converted.err = sinkHeaders(raw.text)
	case c.reader.Format == Bytes:
		converted.key = raw.text
	case c.reader.Format == Parquet && bytes.HasPrefix(raw.text, []byte(`{"key":`)):
		converted.key, converted.shape = row.Fields[0], row.Binary.Field(0)
	default:
		converted.key, converted.shape = contentOf(raw), row.Binary.Value
	}
	if converted.err != nil {
		converted.err = fmt.Errorf("%s, %s %d: %w", c.name, c.reader.Unit(), raw.number, converted.err)
	}
	return converted
}

// addTo adds the next row to the record of a value. It does nothing if c is nil.
func (c *companion) addTo(value *rawRow) error {
	if c == nil {
		return nil
	}
	row, err := c.next()
	if err != nil {
		return err
	}
	if c.part == keysPart {
		value.record.Key, value.keyShape = row.key, row.shape
	} else {
		value.record.Headers = row.headers
	}
	if value.err == nil {
		value.err = row.err
	}
	return nil
}

// tombstone returns the next key as a row without a value.
func (c *companion) tombstone(p *Piece) (rawRow, error) {
	row, err := c.next()
	if err != nil {
		return rawRow{}, err
	}
	start := len(p.text)
	p.text = append(p.text, row.text...)
	return rawRow{text: p.text[start:], err: row.err, record: &kgo.Record{Key: row.key}, keyShape: row.shape}, nil
}

// sinkHeaders parses a row of a .headers file: an array of objects with a key and a value. Except in Avro, the array is
// the field "headers" of an object.
func sinkHeaders(text []byte) (headers []kgo.RecordHeader, err error) {
	if text = bytes.TrimSpace(text); bytes.HasPrefix(text, []byte("{")) {
		text = lookUp(text, []byte("headers"))
	}
	if records.HasManyHeaders(text, 1) {
		return nil, records.ErrManyHeaders
	}
	var entries []struct {
		Key   *string
		Value json.RawMessage
	}
	if json.Unmarshal(text, &entries) != nil {
		return nil, errHeaders
	}
	for _, entry := range entries {
		if entry.Key == nil {
			return nil, errHeaders
		}
		headers = append(headers, kgo.RecordHeader{Key: *entry.Key, Value: textOf(entry.Value)})
	}
	return headers, nil
}
