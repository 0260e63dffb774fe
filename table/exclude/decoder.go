package exclude

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/typed"
)

// ErrInKey means that a record's key has an excluded field. It is wrapped with that field's path appended.
var ErrInKey = errors.New("the key has the excluded field")

var errNoObject = errors.New("the value is not a JSON object")

// Source decodes a record into an event, which is valid until the next call.
type Source interface {
	Decode(record *columns.Record) (*connect.Event, error)
}

// Decoder removes the excluded fields from the events of another decoder. It is not safe for concurrent use.
type Decoder struct {
	source Source
	fields *Fields
	text   []byte
	shapes map[*connect.Shape]*connect.Shape
}

// Decoder returns a Decoder for the events of source.
func (f *Fields) Decoder(source Source) *Decoder {
	return &Decoder{source: source, fields: f, shapes: map[*connect.Shape]*connect.Shape{}}
}

// Decode implements Source. It rejects a record whose key has an excluded field, because a table needs whole keys. Its
// errors do not quote the value.
func (d *Decoder) Decode(record *columns.Record) (*connect.Event, error) {
	event, err := d.source.Decode(record)
	if err != nil {
		return nil, withoutQuote(err)
	}
	f, r := d.fields, &event.Record
	if jsonscan.ByteAt(r.Key, jsonscan.SkipSpace(r.Key, 0)) == '{' && jsonscan.Valid(r.Key) {
		var removed int
		if d.text, removed = f.appendJSON(d.text[:0], r.Key, f.root); removed >= 0 {
			return nil, fmt.Errorf("%w %s", ErrInKey, f.paths[removed])
		}
	}
	switch value := bytes.TrimPrefix(r.Value, []byte("\uFEFF")); {
	case r.Tree != nil:
		f.clear(r.Tree, 0, f.root)
	case r.Value == nil:
	case jsonscan.ByteAt(value, jsonscan.SkipSpace(value, 0)) != '{':
		return nil, errNoObject
	case !jsonscan.Valid(value):
		return nil, withoutQuote(fmt.Errorf("the value is %w", jsonscan.Fault(value)))
	default:
		d.text, _ = f.appendJSON(d.text[:0], value, f.root)
		r.Value = d.text
	}
	event.Unavailable = slices.DeleteFunc(event.Unavailable, f.Covers)
	if event.Row != nil && d.shapes[event.Row] == nil {
		d.shapes[event.Row] = f.shapeWithout(event.Row)
	}
	event.Row = d.shapes[event.Row]
	return event, nil
}

// withoutQuote replaces an error about invalid JSON, which quotes the text around the fault.
func withoutQuote(err error) error {
	if syntax, is := errors.AsType[*json.SyntaxError](err); is && !typed.EndsRun(err) {
		return fmt.Errorf("the record has invalid JSON at byte %d", syntax.Offset)
	}
	return err
}
