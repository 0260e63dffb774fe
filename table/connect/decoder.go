package connect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
)

var errNoStruct = errors.New("the payload is not a struct")

// Event is a decoded record.
type Event struct {
	// Record is the input record with its key and value replaced by their payloads. A decoded value is the row as a JSON
	// object, or nil for a deletion or truncation.
	Record columns.Record
	// Truncate is set if the source table was emptied.
	Truncate bool
	// Snapshot is set for a row from a snapshot of the source, rather than from a change.
	Snapshot bool
	// Unavailable lists the fields that have Debezium's placeholder for an unchanged value.
	Unavailable []string
	// Processed is when Debezium processed the event, in Unix nanoseconds, or 0.
	Processed int64
	// Source identifies the source table of a change event by Debezium's default topic name for it, such as
	// server.schema.table. It may be empty.
	Source []byte
	// LSN is the position of a change in PostgreSQL's log, or 0. It stays the same if Debezium repeats the event.
	LSN int64
	// Row and Key describe the source table's columns and key columns, according to a Debezium change event's schemas.
	// Either may be nil, for example if the event has no schema.
	Row, Key *Shape
	// KeySchema is an opaque, comparable identifier of the schema with which the key was decoded. It is nil if the key was
	// left as it is.
	KeySchema any
	// KeyZeros lists the members of a Protobuf key that only some schema versions have, with their zero values. When keys
	// are compared, such a zero equals a missing member. Each entry consists of the quoted names on the member's path,
	// followed by the value. A decoder never removes entries.
	KeyZeros map[string]bool
	// KeyNames lists the renamed fields of keys. A decoder never removes or changes entries.
	KeyNames KeyNames

	row, key *Schema // the Connect schemas of the row and the key; nil if absent
}

// Decoder decodes Kafka Connect JSON records, one at a time. If neither Schemas nor Debezium is set, Decode passes
// records through unchanged.
type Decoder struct {
	// Schemas requires each value to embed its schema, as {"schema":…,"payload":…}.
	Schemas bool
	// Debezium requires each value to be a change event, with or without a schema.
	Debezium bool

	keys, values schema.Envelopes[*Schema]
	key          bytes.Buffer
	plain        []byte
	event        Event
	undeclared   columns.Column // used as Record.Declared if the schema is null
}

// Decode decodes a record into an event, or returns an error if it is not in the expected format. The event aliases the
// record's bytes, and is valid until the next call.
func (d *Decoder) Decode(record *columns.Record) (*Event, error) {
	e := d.begin(record)
	if !d.Schemas && !d.Debezium {
		return e, nil
	}
	if err := d.decodeKey(); err != nil || record.Value == nil {
		return e, err
	}
	if d.Debezium && d.decodeUsual(record.Value) {
		return e, nil
	}
	s, payload, err := d.values.Open(record.Value, parseSchema)
	switch {
	case errors.Is(err, schema.ErrNoEnvelope) && !d.Schemas:
		payload = bytes.TrimSpace(record.Value)
	case errors.Is(err, schema.ErrNoEnvelope) && d.Debezium:
		if _, reason := e.openEnvelope(bytes.TrimSpace(record.Value)); IsNoChange(reason) {
			err = fmt.Errorf("%w, and %w", err, reason)
		}
		return nil, err
	case err != nil:
		return nil, err
	}
	return d.decodePayload(s, payload)
}

// decodeUsual is a fast path for a change event whose payload starts with {"before":, and that has either the previous
// record's schema or none. If it returns false, d.event is unchanged.
func (d *Decoder) decodeUsual(value []byte) bool {
	s, rest, same := d.values.Repeats(value)
	if same {
		if value, same = bytes.CutSuffix(rest, []byte("}")); !same {
			return false
		}
	} else if d.Schemas {
		return false
	}
	if !bytes.HasPrefix(value, []byte(`{"before":`)) {
		return false
	}
	before := d.event
	_, err := d.decodePayload(s, value)
	if err != nil {
		d.event = before
	}
	return err == nil
}

func (d *Decoder) begin(record *columns.Record) *Event {
	d.event = Event{Record: *record, Unavailable: d.event.Unavailable[:0], Source: d.event.Source[:0]}
	return &d.event
}

// DecodeJSON is like Decode, but takes the schema as an argument. record.Value must be the bare payload: valid JSON
// without surrounding white space. The key is left unchanged.
func (d *Decoder) DecodeJSON(record *columns.Record, s *Schema) (*Event, error) {
	d.begin(record)
	return d.decodePayload(s, record.Value)
}

// decodePayload fills d.event from payload and its schema s, which may be nil. payload must not be empty, and must be
// valid JSON unless d.Debezium is set.
func (d *Decoder) decodePayload(s *Schema, payload []byte) (_ *Event, err error) {
	e := &d.event
	switch e.row = s; {
	case isNull(payload): // some converters write a tombstone as a null payload
		e.Record.Value, e.row = nil, nil
		return e, nil
	case d.Debezium:
		if payload, err = e.openEnvelope(payload); err != nil {
			return nil, err
		}
		e.Row, e.Key = e.row.Shape(), e.key.Shape()
	case payload[0] != '{':
		return nil, errNoStruct
	}
	if e.row != nil && e.row.column.Type != columns.Struct {
		return nil, errNoStruct
	}
	e.Record.Value = payload
	if payload != nil && e.row != nil && e.row.meaning != nil {
		d.plain = e.row.appendPlain(d.plain[:0], payload)
		e.Record.Value = d.plain
	}
	if e.row != nil {
		e.Record.Declared = e.row.declared()
	} else if d.Schemas {
		e.Record.Declared = &d.undeclared
	}
	return e, nil
}

// decodeKey replaces a key that has a schema with its payload as compact JSON, so that the key stays the same when its
// schema changes.
func (d *Decoder) decodeKey() error {
	key := &d.event.Record.Key
	if !bytes.Contains(*key, []byte(`"payload"`)) {
		return nil
	}
	s, payload, err := d.keys.Open(*key, parseSchema)
	switch {
	case errors.Is(err, schema.ErrConnectSchema):
		return fmt.Errorf("in the key, %w", err)
	case err != nil: // the key is not from Connect's JSON converter, so keep it
	case isNull(payload):
		*key = nil
	default:
		d.key.Reset()
		d.plain = s.appendPlain(d.plain[:0], payload)
		_ = json.Compact(&d.key, d.plain) // already validated
		*key, d.event.key, d.event.KeySchema = d.key.Bytes(), s, s
	}
	return nil
}

func isNull(value []byte) bool { return string(value) == "null" }
