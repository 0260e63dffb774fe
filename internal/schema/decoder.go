package schema

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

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

// loadedSchema is a parsed schema.
type loadedSchema struct {
	Stored
	parsed *format.Schema
	size   int64 // the estimated memory of its entry in the cache
}

func (r *Registry) lookUp(ctx context.Context, key schemaKey) (knownSchema, error) {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := r.source.Schema(lookup, key.ID)
	if err != nil {
		return knownSchema{}, explain(err)
	}
	if found.Type == format.JSON {
		return knownSchema{decode: decodeJSON, asWritten: func([]string) bool { return true }}, nil
	}
	writer, err := r.load(ctx, key, found, 0)
	switch {
	case err != nil:
		return knownSchema{}, err
	case key.typed && key.written:
		known := typedSchema(writer.parsed, writer.parsed, nil)
		known.size = writer.size
		return known, nil
	case key.typed:
		return r.lookUpView(ctx, key, writer)
	}
	return knownSchema{decode: binaryDecoder(writer.parsed, r.reversible), size: writer.size}, nil
}

// load parses a schema for the cache entry of key, which already has the given size.
func (r *Registry) load(ctx context.Context, key schemaKey, stored Stored, size int64) (loadedSchema, error) {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	references, err := referencesOf(lookup, r.source, stored)
	if err != nil {
		return loadedSchema{}, err
	}
	own := format.Memory(stored.Type, stored.Text, references)
	if err := r.makeRoom(ctx, key, size+own); err != nil {
		return loadedSchema{}, err
	}
	parsed, err := within(ctx, own, func() (*format.Schema, error) { return parseStored(stored, references) })
	return loadedSchema{stored, parsed, size + own}, err
}

func binaryDecoder(parsed *format.Schema, reversible bool) decoder {
	if parsed.Kind() == format.Protobuf {
		return protobufDecoder(parsed.Protobuf(), nil)
	}
	types := newAvroTypes(parsed.Avro().Root())
	if !reversible {
		clear(types.tags)
	}
	return func(frame Frame) (Decoded, error) { return types.toJSON(frame, nil) }
}

// typedSchema prepares two schemas of the same format for Frame.Typed. unresolved is as in Decoded.
func typedSchema(writer, newest *format.Schema, unresolved error) knownSchema {
	known := knownSchema{unresolved: unresolved}
	if file := writer.Protobuf(); file != nil {
		view := newProtobufView(newest.Protobuf(), known.fieldMark())
		known.messages = append(messagesOf(file), messagesOf(newest.Protobuf())...)
		known.decode, known.asWritten = protobufDecoder(file, view), func(path []string) bool {
			return !slices.ContainsFunc(messagesOf(file), func(message protoreflect.MessageDescriptor) bool {
				return !view.asWritten(message, view.readerOf(message), path)
			})
		}
		return known
	}
	root, whole := writer.AvroTree()
	types := newAvroTypes(root)
	readers := types
	if newest != writer {
		root, whole = newest.AvroTree()
		readers = newAvroTypes(root)
	}
	if !whole {
		known.unresolved = cmp.Or(unresolved, errInvalidNewest)
	}
	plan := (&avroView{mark: known.fieldMark()}).planFor(types.rootPlace(), readers.rootPlace())()
	known.decode = func(frame Frame) (Decoded, error) { return types.toJSON(frame, plan) }
	known.asWritten = plan.asWritten
	return known
}

// fieldMark returns the mark that every field's name needs, or 0.
func (k knownSchema) fieldMark() Mark {
	if k.unresolved != nil {
		return MarkField
	}
	return 0
}

func decodeJSON(frame Frame) (Decoded, error) {
	if !jsonscan.Valid(frame.Payload) {
		return Decoded{}, jsonscan.Fault(frame.Payload)
	}
	return Decoded{Kind: JSONSchema, JSON: frame.Payload}, nil
}
