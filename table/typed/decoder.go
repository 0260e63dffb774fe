package typed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// recentTypes is the number of types that each Decoder caches itself, to avoid locking the shared Schemas cache.
const recentTypes = 16

var errNotFramed = errors.New("the value has no schema id, in its first five bytes or in the header " +
	schema.ValueHeader)

// Options configures a Decoder.
type Options struct {
	// Debezium, if true, requires each non-null value to be a Debezium change event.
	Debezium bool
	// RawKeys leaves keys unchanged, even if they seem to have a schema id.
	RawKeys bool
	// KeySubject is the registry subject of the topic's keys, TOPIC-key. If it is set, the decoder compares the versions
	// of a key's schema to fill connect.Event.KeyZeros and KeyNames.
	KeySubject string
	// TextKeys is true if the key column is already a string, so that a Sample must not treat undecodable keys as binary.
	TextKeys bool
}

// Decoder decodes records with schemas from a registry. It is not safe for concurrent use.
type Decoder struct {
	ctx     context.Context
	schemas *Schemas
	options Options
	events  connect.Decoder

	recent  []*usedType
	used    *usedType // the type of the last decoded key or value; nil after a tombstone
	reader  reader
	record  columns.Record
	key     keyText
	wrapped []byte
}

// usedType is the top-level type of a decoded key or value, together with the schema that defines it.
type usedType struct {
	*root
	id     schema.ID
	schema *compiled
}

// Decoder returns a new Decoder that uses ctx for its registry requests.
func (s *Schemas) Decoder(ctx context.Context, options Options) *Decoder {
	return &Decoder{ctx: ctx, schemas: s, options: options, events: connect.Decoder{Debezium: options.Debezium}}
}

// Decode decodes a record into an event, which is valid until the next call. An error means that the record should
// become a dead letter, unless EndsRun reports true for it.
func (d *Decoder) Decode(record *columns.Record) (*connect.Event, error) {
	d.key.shape, d.key.schema = nil, nil
	event, err := d.decode(record)
	if err != nil {
		return nil, err
	}
	event.Key, event.KeySchema, event.KeyZeros = d.key.shape, d.key.schema, d.key.zeros
	event.KeyNames = d.key.names
	if d.options.Debezium && event.Record.Tree != nil {
		event.Row = d.used.shapes.row()
	}
	return event, nil
}

func (d *Decoder) decode(record *columns.Record) (_ *connect.Event, err error) {
	r := &d.record
	*r = *record
	if frame, framed := keyFrame(r); framed && !d.options.RawKeys {
		if r.Key, err = d.decodeKey(frame); err != nil {
			return nil, fmt.Errorf("the key, with schema %s: %w", frame.ID, err)
		}
	}
	d.used = nil
	if r.Value == nil {
		return d.events.DecodeTree(r)
	}
	frame, framed := schema.Unframe(r.Value, lastHeader(r, schema.ValueHeader))
	if !framed {
		return nil, errNotFramed
	}
	text, err := d.read(frame)
	switch tree := &d.reader.Tree; {
	case err != nil:
		return nil, fmt.Errorf("the value, with schema %s: %w", frame.ID, err)
	case text != nil:
		r.Value = text
		if d.used.wrapped && string(text) != "null" {
			d.wrapped = append(append(append(d.wrapped[:0], `{"`+WholeValue+`":`...), text...), '}')
			r.Value = d.wrapped
		}
		return d.events.DecodeJSON(r, d.used.json)
	case tree.Data[0].Type == nil:
		r.Value = nil
	default:
		r.Tree = tree
		if d.used.wrapped {
			tree.Data = append(tree.Data, tree.Data[0])
			tree.Set(0, d.used.row, uint64(len(tree.Data)-1))
		}
	}
	return d.events.DecodeTree(r)
}

// lastHeader returns the value of the last header with the given name. Like schema.Header, it falls back to Apicurio's
// equivalent header.
func lastHeader(r *columns.Record, name string) (value []byte) {
	for _, header := range slices.Backward(r.Headers) {
		if string(header.Key) == name {
			return header.Value
		}
		if value == nil && string(header.Key) == schema.ApicurioHeader(name) && schema.IsGlobalID(header.Value) {
			value = header.Value
		}
	}
	return value
}

// read decodes an Avro or Protobuf payload into d.reader.Tree. For a JSON Schema it instead returns the payload as
// text, after checking that it is well-formed JSON.
func (d *Decoder) read(frame schema.Frame) (text []byte, err error) {
	text, err = d.readFrame(frame)
	if other, found := frame.Instead(err); found && !EndsRun(err) {
		return d.readFrame(other)
	}
	return text, err
}

func (d *Decoder) readFrame(frame schema.Frame) (text []byte, err error) {
	payload, err := d.use(frame)
	switch {
	case err != nil:
		return nil, err
	case d.used.avro != nil:
		return nil, d.reader.readAvro(d.used.avro, payload)
	case d.used.message != nil:
		return nil, d.reader.readProtobuf(d.used.message, payload)
	case !jsonscan.Valid(payload):
		return nil, fmt.Errorf("it is %w", jsonscan.Fault(payload))
	}
	return bytes.TrimSpace(payload), nil
}

// use sets d.used to the type of a frame, and returns the bytes to decode.
func (d *Decoder) use(frame schema.Frame) (payload []byte, err error) {
	var found *compiled
	if at := slices.IndexFunc(d.recent, func(t *usedType) bool { return t.id == frame.ID }); at >= 0 {
		found = d.recent[at].schema
	} else if found, err = d.schemas.get(d.ctx, frame.ID); err != nil {
		return nil, err
	}
	var message protoreflect.MessageDescriptor
	payload = frame.Payload
	if found.protobuf != nil {
		if message, payload, err = frame.MessageIn(found.protobuf); err != nil {
			return nil, err
		}
	}
	for _, d.used = range d.recent {
		if d.used.schema == found && (message == nil || d.used.name == message.FullName()) {
			return payload, nil
		}
	}
	d.used = &usedType{root: found.only, id: frame.ID, schema: found}
	if message != nil {
		d.used.root = found.rootOf(message)
	}
	d.recent = slices.Insert(d.recent[:min(len(d.recent), recentTypes-1)], 0, d.used)
	return payload, nil
}
