package schema

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/jsonscan"
)

// maxReferences bounds the schemas that one refers to, also by way of others.
const maxReferences = 200

var errTooLarge = errors.New("it is too large as JSON")

// jsonLimit bounds the JSON of a value, whose size names, defaults, decimal places and empty types multiply.
func jsonLimit(data []byte) int64 {
	const base, perByte, most = 1 << 20, 1 << 10, 16 * MaxBytes
	return min(base+perByte*int64(len(data)), most)
}

// decoder reads what follows the id of one schema.
type decoder struct {
	kind   Kind
	decode func(Frame) ([]byte, error)
}

// source is the text of a schema, under the name by which others refer to it.
type source struct{ name, text string }

func (r *Registry) lookUp(ctx context.Context, id ID) (*decoder, error) {
	found, err := r.source.Schema(ctx, id)
	if err != nil {
		return nil, explain(err)
	}
	if found.Type == "JSON" {
		return &decoder{kind: JSONSchema, decode: decodeJSON}, nil
	}
	referred, err := r.appendReferred(ctx, nil, found, map[Reference]bool{})
	if err != nil {
		return nil, err
	}
	if found.Type == "PROTOBUF" {
		return newProtobuf(ctx, found.Text, referred)
	}
	return newAvro(found.Text, referred)
}

// appendReferred appends all that a schema refers to, each behind those that it refers to itself.
func (r *Registry) appendReferred(ctx context.Context, dst []source, from Stored, seen map[Reference]bool,
) ([]source, error) {
	for _, reference := range from.References {
		if seen[reference] {
			continue
		}
		if seen[reference] = true; len(seen) > maxReferences {
			return nil, fmt.Errorf("it has more than %d references", maxReferences)
		}
		// Records stay when the schemas that they were written with are deleted.
		found, err := r.source.Version(ctx, reference.Subject, reference.Version)
		if err != nil {
			return nil, fmt.Errorf("version %d of %s: %w", reference.Version, reference.Subject, explain(err))
		}
		if dst, err = r.appendReferred(ctx, dst, found, seen); err != nil {
			return nil, err
		}
		dst = append(dst, source{name: reference.Name, text: found.Text})
	}
	return dst, nil
}

func decodeJSON(frame Frame) ([]byte, error) {
	data := frame.Payload
	if !jsonscan.Valid(data) {
		return nil, jsonscan.Fault(data)
	}
	return data, nil
}
