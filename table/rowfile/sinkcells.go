package rowfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

// cells describes the CSV of Aiven's sink: parts of a record between commas, without a header or quotes.
type cells struct {
	columns  []string
	rawValue bool // the value is not in Base64, so it may have commas and line feeds
}

func (o *Options) hasRawValues() bool {
	return o.Base64 != nil && !slices.Contains(o.Base64, valueField)
}

// newCells takes the columns from the options. A key and a value look alike, so their order is never guessed.
func newCells(options Options, start []byte) (*cells, error) {
	c := &cells{columns: options.Columns, rawValue: options.hasRawValues()}
	if c.columns == nil {
		first, _, _ := bytes.Cut(start, []byte("\n"))
		c.columns = []string{valueField}
		if !c.rawValue && bytes.Contains(first, []byte(",")) {
			return nil, fmt.Errorf("line 1 has several cells, %.100q: pass the sink's format.output.fields, such as "+
				"--columns key,value,offset,timestamp,headers, and --base64 value, or --base64 none if its values are not "+
				"encoded", first)
		}
	}
	if options.Base64 == nil {
		return nil, errors.New("the sink's CSV does not show whether its values are encoded: pass --base64 value, or " +
			"--base64 none if the sink's format.output.fields.value.encoding is none")
	}
	known := []string{keyField, valueField, "offset", timestampField, headersField}
	if !slices.Contains(c.columns, valueField) ||
		slices.ContainsFunc(c.columns, func(name string) bool { return !slices.Contains(known, name) }) {
		return nil, fmt.Errorf("--columns must list the sink's format.output.fields, of %v, with the value", known)
	}
	return c, nil
}

// split takes an empty line for a row, unless rows have commas.
func (c *cells) split(text []byte, whole bool) cut {
	next := splitSinkBytes(text, whole)
	next.keep = len(c.columns) == 1
	return next
}

// read fills a record from a line. The sink writes nothing for null.
func (c *cells) read(line []byte, record *kgo.Record) (err error) {
	if count := bytes.Count(line, []byte(",")) + 1; count < len(c.columns) || count > len(c.columns) && !c.rawValue {
		return fmt.Errorf("it has %d cells instead of %d: check --columns and --base64", count, len(c.columns))
	}
	at := slices.Index(c.columns, valueField)
	found := bytes.SplitN(line, []byte(","), at+1)
	for range len(c.columns) - at - 1 { // the cells after the value are found from the end
		last := bytes.LastIndexByte(found[at], ',')
		found = slices.Replace(found, at, at+1, found[at][:last], found[at][last+1:])
	}
	for i := 0; i < len(found) && err == nil; i++ {
		switch column, cell := c.columns[i], found[i]; {
		case column == timestampField:
			record.Timestamp, err = sinkTime(cell)
		case len(cell) == 0:
		case column == keyField:
			record.Key, err = fromBase64(column, cell)
		case column == valueField && c.rawValue:
			record.Value = cell
		case column == valueField:
			record.Value, err = fromBase64(column, cell)
		case column == headersField:
			record.Headers, err = cellHeaders(cell)
		default:
			record.Offset = parseOffset(cell)
			if record.Offset < 0 {
				return fmt.Errorf("%.60q is not an offset: check --columns", cell)
			}
		}
	}
	return err
}

// cellHeaders parses NAME:VALUE;NAME:VALUE; with both in Base64.
func cellHeaders(cell []byte) (headers []kgo.RecordHeader, err error) {
	if bytes.Count(cell, []byte(":")) > records.MaxHeaders {
		return nil, records.ErrManyHeaders
	}
	for pair := range bytes.SplitSeq(bytes.TrimSuffix(cell, []byte(";")), []byte(";")) {
		name, value, found := bytes.Cut(pair, []byte(":"))
		if !found {
			return nil, fmt.Errorf("%.60q is not a header: check --columns", pair)
		}
		if name, err = fromBase64(headersField, name); err == nil {
			value, err = fromBase64(headersField, value)
		}
		if err != nil {
			return nil, err
		}
		headers = append(headers, kgo.RecordHeader{Key: string(name), Value: value})
	}
	return headers, nil
}
