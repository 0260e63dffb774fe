package schema

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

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
	decode func(data []byte) ([]byte, error)
}

// source is the text of a schema, under the name by which others refer to it.
type source struct{ name, text string }

func (r *Registry) lookUp(ctx context.Context, id int32) (*decoder, error) {
	found, err := r.client.SchemaByID(ctx, int(id))
	if err != nil {
		return nil, explain(err)
	}
	if found.Type == sr.TypeJSON {
		return &decoder{kind: JSONSchema, decode: decodeJSON}, nil
	}
	referred, err := r.appendReferred(ctx, nil, found, map[sr.SchemaReference]bool{})
	if err != nil {
		return nil, err
	}
	if found.Type == sr.TypeProtobuf {
		return newProtobuf(ctx, found.Schema, referred)
	}
	return newAvro(found.Schema, referred)
}

// appendReferred appends all that a schema refers to, each behind those that it refers to itself.
func (r *Registry) appendReferred(ctx context.Context, dst []source, from sr.Schema, seen map[sr.SchemaReference]bool,
) ([]source, error) {
	for _, reference := range from.References {
		if seen[reference] {
			continue
		}
		if seen[reference] = true; len(seen) > maxReferences {
			return nil, fmt.Errorf("it has more than %d references", maxReferences)
		}
		// Records stay when the schemas that they were written with are deleted.
		found, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), reference.Subject, reference.Version)
		if err != nil {
			return nil, fmt.Errorf("version %d of %s: %w", reference.Version, reference.Subject, explain(err))
		}
		if dst, err = r.appendReferred(ctx, dst, found.Schema, seen); err != nil {
			return nil, err
		}
		dst = append(dst, source{name: reference.Name, text: found.Schema.Schema})
	}
	return dst, nil
}

func decodeJSON(data []byte) ([]byte, error) {
	if !jsonscan.Valid(data) {
		return nil, jsonscan.Fault(data)
	}
	return data, nil
}
