package schema

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/format"
)

var errTooLarge = errors.New("it is too large as JSON")

// jsonLimit bounds the JSON of a value, whose size names, defaults, decimal places and empty types multiply.
func jsonLimit(data []byte) int64 {
	const base, perByte, most = 1 << 20, 1 << 10, 16 * MaxBytes
	return min(base+perByte*int64(len(data)), most)
}

// decoder converts the data of one schema.
type decoder func(Frame) (Decoded, error)

func (r *Registry) lookUp(ctx context.Context, id ID) (decoder, error) {
	found, err := r.source.Schema(ctx, id)
	if err != nil {
		return nil, explain(err)
	}
	if found.Type == format.JSON {
		return decodeJSON, nil
	}
	parsed, err := Load(ctx, r.source, found)
	if err != nil {
		return nil, err
	}
	return binaryDecoder(parsed, r.reversible), nil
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
		if types.root.Type == "bytes" { // which serializers write without a length
			data = append(binary.AppendVarint(nil, int64(len(data))), data...)
		}
		return types.toJSON(data)
	}
}

func decodeJSON(frame Frame) (Decoded, error) {
	if !jsonscan.Valid(frame.Payload) {
		return Decoded{}, jsonscan.Fault(frame.Payload)
	}
	return Decoded{Kind: JSONSchema, JSON: frame.Payload}, nil
}
