package typed

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// keyText holds a Decoder's buffers and state for converting record keys to JSON.
type keyText struct {
	compact bytes.Buffer
	members [][2][]byte
	sorted  []byte

	shape    *connect.Shape  // the fields of the last key; nil unless it is a Debezium key in Avro or Protobuf
	schema   any             // the registry schema with which the last key was decoded, or nil
	compared map[string]bool // the names of the Avro records and Protobuf messages whose versions were compared
	zeros    map[string]bool
	names    connect.KeyNames
	named    map[string]bool // the top-level field names of the compared types
}

func keyFrame(r *columns.Record) (schema.Frame, bool) {
	return schema.Unframe(r.Key, lastHeader(r, schema.KeyHeader))
}

// decodeKey converts a record key to the JSON by which upserts identify its row. The top-level fields are sorted by
// name and nulls are omitted, so that the result stays the same if the key schema reorders fields or gains an optional
// one.
func (d *Decoder) decodeKey(frame schema.Frame) ([]byte, error) {
	text, err := d.read(frame)
	if err == nil {
		err = d.compareKeyVersions(d.used)
	}
	if err != nil {
		return nil, err
	}
	k := &d.key
	k.schema = d.used.schema
	if d.options.Debezium && d.used.json == nil {
		k.shape = d.used.shapes.key()
	}
	k.compact.Reset()
	if text == nil {
		k.compact.Write(d.reader.AppendJSON(k.compact.AvailableBuffer(), 0))
	} else if err := json.Compact(&k.compact, text); err != nil {
		return nil, err
	}
	if text = k.compact.Bytes(); string(text) == "null" {
		return nil, nil
	}
	if text[0] != '{' || d.used.json == nil && bytes.IndexByte(text, ',') < 0 { // there is nothing to sort or omit
		return text, nil
	}
	k.members, k.sorted = k.members[:0], append(k.sorted[:0], '{')
	jsonscan.Members(text, func(name, value []byte) {
		if string(value) != "null" {
			k.members = append(k.members, [2][]byte{name, value})
		}
	})
	slices.SortStableFunc(k.members, func(a, b [2][]byte) int { return bytes.Compare(a[0], b[0]) })
	for _, member := range k.members {
		k.sorted = append(append(append(append(k.sorted, member[0]...), ':'), member[1]...), ',')
	}
	return columns.CloseList(k.sorted, '}'), nil
}
