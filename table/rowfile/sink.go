package rowfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

// The values of Options.SinkRows and Options.EmptyValues.
const (
	Envelopes  = "envelopes"
	BareValues = "values"
	Tombstones = "tombstones"
	KeepEmpty  = "keep"
)

var errEmptyValue = errors.New("its value is empty, and the sink writes a tombstone in the same way: pass " +
	"--empty-values tombstones, or --empty-values keep")

// OpenSink returns a Reader for one file of the S3 sink Options.Sink, whose base name is name. keys and headers are the
// .keys and .headers files beside it, or nil. For tombstones the sink writes no file of values: then values is nil, and
// name is that of keys. The offset of a record is -1 unless the sink has stored it.
//
// A companion should have a method Name() string, as *os.File does. Otherwise its format is detected from its content,
// which cannot tell JSON from bytes that look like JSON. The caller must close the inputs after closing the Reader.
func OpenSink(values, keys, headers io.Reader, name string, options Options) (_ *Reader, err error) {
	if values == nil && keys == nil {
		return nil, errors.New("it has neither a file of values nor a .keys file")
	}
	r := newReader(Options{Sink: options.Sink, Base64: options.Base64, Separator: options.Separator,
		Columns: options.Columns, Fields: options.Fields, Cache: options.Cache, LocateBinary: options.LocateBinary,
		SinkRows: options.SinkRows, EmptyValues: options.EmptyValues})
	s := &sink{reader: r, fields: newPicker(options.Fields)}
	if options.Sink.envelope != nil { // each format has its own way to tell bytes from text
		r.options.Fields = slices.Concat(options.Fields, []string{keyField, valueField})
	}
	defer func() {
		r.closers = append(r.closers, closerFunc(s.close))
		if err != nil {
			r.Close()
		}
	}()
	if keys != nil {
		if s.keys, err = r.openCompanion(keys, name, keysPart); err != nil {
			return nil, err
		}
	}
	if headers != nil {
		if s.headers, err = r.openCompanion(headers, name, headersPart); err != nil {
			return nil, err
		}
	}
	if values == nil {
		r.Format, r.decode = s.keys.reader.Format, func(*Piece, *rawRow, *Row) error { return nil }
		r.fillWith(s.keys.tombstone)
		s.lead, s.keys, r.sink = s.keys, nil, new(sinkFormat)
	} else if err := r.openSinkFile(values, options.Sink.formatOf(name)); err != nil {
		return nil, err
	}
	s.values, s.stored = r.fill, r.decode
	r.fill, r.decode, r.Exported, r.options.Fields = s.fill, s.decode, true, options.Fields
	return r, nil
}

// sink pairs the rows of a file of values with those of its companions.
type sink struct {
	reader        *Reader
	fields        picker
	stored        func(*Piece, *rawRow, *Row) error // decodes a row of the file's format
	values        func(*Piece) error
	keys, headers *companion // nil if absent
	lead          *companion // the .keys file, if it stands in for the values

	ahead []*Piece // pieces that were read but not yet returned
	begun bool
	rows  int64 // the rows that were paired
	err   error // the error, including io.EOF, that follows the pieces in ahead
}

func (s *sink) close() {
	s.keys.close()
	s.headers.close()
	s.lead.close()
}

// unequalError reports that a companion has more or fewer rows than the file of values.
type unequalError struct{ error }

// fill first reads a sample ahead. If a row is missing in one file, nobody knows which, so a small file must fail
// before any of its rows is used.
func (s *sink) fill(p *Piece) error {
	for size := 0; !s.begun && s.err == nil && size < sampleBytes; {
		next := new(Piece)
		s.err = s.pair(next)
		if len(next.rows) > 0 {
			s.ahead, size = append(s.ahead, next), size+len(next.text)+len(next.rows)
		}
		if errors.As(s.err, new(unequalError)) {
			s.ahead = nil
		}
	}
	s.begun = true
	if len(s.ahead) > 0 {
		*p = *s.ahead[0]
		s.ahead = slices.Delete(s.ahead, 0, 1)
		return nil
	}
	if s.err != nil {
		return s.err
	}
	if s.err = s.pair(p); errors.As(s.err, new(unequalError)) {
		s.err = fmt.Errorf("%w, so earlier rows may have got the keys or headers of other rows", s.err)
	} else if len(p.rows) > 0 {
		return nil
	}
	return s.err
}

// pair fills p with values, and gives each its record. If it fails, p has the rows before the fault.
func (s *sink) pair(p *Piece) error {
	if err := s.values(p); err != nil {
		p.rows = p.rows[:0]
		if err == io.EOF {
			return s.end()
		}
		return err
	}
	isBytes := s.reader.Format == Bytes || s.reader.sink.empty
	if e := s.reader.options.Sink.envelope; s.rows == 0 && e != nil && !isBytes {
		wrapped, err := e.wraps(p.rows, s.reader.options.SinkRows)
		if err != nil {
			p.rows = p.rows[:0]
			return err
		}
		s.reader.Dump = wrapped
	}
	all := make([]kgo.Record, len(p.rows))
	for i := range p.rows {
		raw := &p.rows[i]
		if s.lead != nil {
			all[i].Key = raw.record.Key
		}
		raw.record, all[i].Partition, all[i].Offset = &all[i], records.AnyPartition, -1
		for _, c := range [...]*companion{s.keys, s.headers} {
			if err := c.addTo(raw); err != nil {
				p.rows = p.rows[:i]
				if err == io.EOF {
					return unequalError{fmt.Errorf("row %d is missing in %s, which has fewer rows", s.rows+1, c.name)}
				}
				return err
			}
		}
		s.rows++
	}
	return nil
}

// end returns io.EOF if the companions end with the values.
func (s *sink) end() error {
	for _, c := range [...]*companion{s.keys, s.headers} {
		if c == nil {
			continue
		}
		if _, err := c.next(); err == nil {
			return unequalError{fmt.Errorf("it ends after row %d, but %s has more rows", s.rows, c.name)}
		} else if err != io.EOF {
			return err
		}
	}
	return io.EOF
}

// decode completes the record of a row, and picks the fields from its value.
func (s *sink) decode(p *Piece, raw *rawRow, row *Row) error {
	r, wanted := s.reader, row.Fields
	if r.options.Sink.envelope != nil {
		row.Fields = make([][]byte, len(wanted)+2)
	}
	err := s.stored(p, raw, row)
	parts := row.Fields[len(wanted):]
	copy(wanted, row.Fields)
	if err != nil {
		row.Fields = wanted
		return err
	}
	row.Fields = wanted
	if r.options.Base64 != nil {
		row.Record = new(*row.Record) // the piece may be decoded again
	}
	record := row.Record
	switch {
	case s.lead != nil:
	case r.Dump:
		if err = r.options.Sink.envelope.unwrap(raw.text, parts[0], parts[1], record); err == nil {
			err = restoreHeaders(record.Headers, raw.binaryHeaders)
		}
	case r.sink.cells != nil:
		err = r.sink.cells.read(raw.text, record)
		if err == nil && record.Value == nil {
			record.Value, err = r.options.emptyValue()
		}
	case r.sink.empty:
		record.Value, err = r.options.emptyValue()
	case r.Format == Bytes:
		record.Value = raw.text
	case bytes.TrimSpace(raw.text)[0] != '{' && (r.Format == Avro || bytes.TrimSpace(raw.text)[0] == '"'):
		record.Value = contentOf(raw)
	default:
		record.Value = row.Value
		return decodeParts(r.options.Base64, record)
	}
	if err == nil && r.sink.cells == nil {
		err = decodeParts(r.options.Base64, record)
	}
	clear(row.Fields)
	if err != nil {
		return err
	}
	return s.fields.pickInValue(record.Value, row)
}

// emptyValue returns the value of a record for which the sink has written nothing.
func (o *Options) emptyValue() ([]byte, error) {
	switch o.EmptyValues {
	case Tombstones:
		return nil, nil
	case KeepEmpty:
		return []byte{}, nil
	}
	return nil, errEmptyValue
}
