package schema

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/format"
)

var errTooLarge = errors.New("it is too large as JSON")

// jsonLimit returns the maximum size of the frame's JSON. Field names, defaults, decimal places and empty types can
// make the JSON far larger than the payload.
func (f Frame) jsonLimit() int64 {
	const base, perByte, most = 1 << 20, 1 << 10, 16 * MaxBytes
	limit := min(base+perByte*int64(len(f.Payload)), most)
	if f.memory > 0 {
		return min(limit, f.memory/memoryPerJSONByte)
	}
	return limit
}

// decoder converts keys or values of one schema to JSON.
type decoder func(Frame) (Decoded, error)

func (r *Registry) lookUp(ctx context.Context, id ID) (known knownSchema, _ error) {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := r.source.Schema(lookup, id)
	if err != nil {
		return known, explain(err)
	}
	if found.Type == format.JSON {
		return knownSchema{decode: decodeJSON}, nil
	}
	references, err := referencesOf(lookup, r.source, found)
	if err != nil {
		return known, err
	}
	known.size = format.Memory(found.Type, found.Text, references)
	if err := r.makeRoom(ctx, id, known.size); err != nil {
		return known, err
	}
	return within(ctx, known.size, func() (knownSchema, error) {
		parsed, err := parseStored(found, references)
		if err == nil {
			known.decode = binaryDecoder(parsed, r.reversible)
		}
		return known, err
	})
}

func binaryDecoder(parsed *format.Schema, reversible bool) decoder {
	if parsed.Kind() == format.Protobuf {
		return protobufDecoder(parsed.Protobuf())
	}
	types := newAvroTypes(parsed.Avro().Root())
	if !reversible {
		clear(types.tags)
	}
	return func(frame Frame) (Decoded, error) {
		data := frame.Payload
		if types.root.Type == "bytes" { // serializers write top-level bytes without a length
			data = append(binary.AppendVarint(nil, int64(len(data))), data...)
		}
		return types.toJSON(data, frame.jsonLimit(), frame.Typed, frame.Written)
	}
}

func decodeJSON(frame Frame) (Decoded, error) {
	if !jsonscan.Valid(frame.Payload) {
		return Decoded{}, jsonscan.Fault(frame.Payload)
	}
	return Decoded{Kind: JSONSchema, JSON: frame.Payload}, nil
}
