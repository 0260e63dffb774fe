package importer

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/rowfile"
)

// encoding is the part of a mapping that applies --schema and --key-schema.
type encoding struct {
	keys, values *schema.Encoder // nil without the flag
	spare        []string        // the fields that other parts of the record take, so the value need not
	times        rowfile.Times   // for the times that do not have --time-format
	hasFormat    bool            // whether --time-format is given
}

// loadSchemas fetches the schemas, and gives their types to the columns of CSV files.
func (j *job) loadSchemas(session *cli.Session) (err error) {
	e := &j.mapping.schemas
	if e.keys, e.values, err = j.schemas.Load(session); err != nil {
		return err
	}
	e.spare, j.reading.Declared = slices.Clone(j.mapping.fields), map[string]rowfile.Declared{}
	j.reading.LocateBinary = e.keys != nil || e.values != nil
	if e.keys != nil && j.key == "" {
		e.spare = slices.AppendSeq(e.spare, maps.Keys(e.keys.Fields()))
		declare(j.reading.Declared, e.keys)
	}
	if e.values != nil && j.value == "" {
		declare(j.reading.Declared, e.values)
	}
	return nil
}

func declare(columns map[string]rowfile.Declared, encoder *schema.Encoder) {
	types := map[schema.Form]rowfile.Type{
		schema.FormText: rowfile.Text, schema.FormInteger: rowfile.Number, schema.FormNumber: rowfile.Number,
		schema.FormBoolean: rowfile.Boolean,
	}
	for name, field := range encoder.Fields() {
		columns[name] = rowfile.Declared{Type: types[field.Form()], KeepsEmpty: field.Required}
	}
}

// encode converts the key and the value of a row's record to the wire format of their schemas. Null stays null.
func (m *mapping) encode(in *input, row *rowfile.Row, record *kgo.Record) (err error) {
	e := &m.schemas
	if e.keys == nil && e.values == nil {
		return nil
	}
	format := in.reader.Format
	dialect := schema.Dialect{
		Table: format == rowfile.CSV || format == rowfile.Parquet, Spare: e.spare, Time: m.timeParser(),
		Base64: format == rowfile.Parquet || format == rowfile.Avro,
	}
	if e.hasFormat {
		given := m.times // a copy, as in timeParser
		dialect.Number = func(text string) (time.Time, error) { return given.Parse([]byte(text)) }
	}
	if err := m.encodeKey(in, row, record, dialect); err != nil {
		return err
	}
	if e.values == nil || record.Value == nil {
		return nil
	}
	encode := e.values.EncodeRow
	dialect.Binary = row.Binary.Value
	if m.value != noField {
		dialect.Binary = row.Binary.Field(m.value)
	}
	if m.value != noField || format == rowfile.Lines ||
		(row.Record != nil || in.sink != nil) && !bytes.HasPrefix(record.Value, []byte("{")) {
		encode = e.values.EncodeText
	}
	if record.Value, err = encode(record.Value, dialect); err != nil {
		return fmt.Errorf("the value does not match its schema: %w", err)
	}
	e.values.SetHeader(record, schema.ValueHeader)
	return nil
}

func (m *mapping) encodeKey(in *input, row *rowfile.Row, record *kgo.Record, dialect schema.Dialect) (err error) {
	keys := m.schemas.keys
	dialect.Binary = row.Binary.Key
	if m.key != noField {
		dialect.Binary = row.Binary.Field(m.key)
	}
	switch {
	case keys == nil:
		return nil
	case record.Key != nil:
		record.Key, err = keys.EncodeText(record.Key, dialect)
	case m.key != noField || row.Value == nil || row.Record != nil && in.sink == nil:
		return nil
	case len(keys.Fields()) == 0:
		return errors.New("the key's schema has no fields to take from the row: name the key with --key")
	default:
		dialect.Binary = row.Binary.Value
		record.Key, err = keys.EncodeFieldsOf(row.Value, dialect)
	}
	if err != nil {
		return fmt.Errorf("the key does not match its schema: %w", err)
	}
	keys.SetHeader(record, schema.KeyHeader)
	return nil
}

// timeParser returns a function that tries --time-format, and then the formats that need no flag.
func (m *mapping) timeParser() func(text string) (time.Time, error) {
	given, detected := m.times, m.schemas.times // copies, so that a mapping without schemas can stay on the stack
	return func(text string) (time.Time, error) {
		if moment, err := given.Parse([]byte(text)); err == nil {
			return moment, nil
		}
		return detected.Parse([]byte(text))
	}
}
