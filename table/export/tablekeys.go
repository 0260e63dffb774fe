package export

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

var errKeySchema = fmt.Errorf("look up the schema of a key: %w, denies access or has no schemas: check it, and retry",
	schema.ErrUnavailable)

// TableKeys decodes record keys of a topic into the forms in which a table with the given layout stores them. It omits
// keys that decoding leaves unchanged. With SchemaRegistry, unknown counts the keys that cannot be decoded from their
// own bytes, for example because their schema id is in a record header. Such keys may be stored in forms that are not
// returned.
func TableKeys(ctx context.Context, layout Layout, registry schema.Source, topic string, keys [][]byte) (
	forms [][]byte, unknown int, err error,
) {
	var decoder upsert.Decoder = &connect.Decoder{
		Schemas: layout.Schema == SchemaConnect, Debezium: layout.Mode == ModeDebezium,
	}
	var versions []keySchema
	if layout.Schema == SchemaRegistry {
		var options typed.Options
		if layout.Mode == ModeUpsert { // a row's key may have other field names than the given one
			options.KeySubject = topic + "-key"
		}
		decoder = typed.NewSchemas(registry).Decoder(ctx, options)
		if versions, err = keySchemas(ctx, registry, topic); err != nil {
			return nil, 0, err
		}
	}
	for _, key := range keys {
		switch decoded, err := decodeKey(decoder, key, nil); {
		case err != nil: // omit err, which quotes the schema id and thus a part of the key
			return nil, 0, cmp.Or(ctx.Err(), errKeySchema)
		case decoded != nil:
			forms = append(forms, decoded...)
			continue
		case layout.Schema == SchemaRegistry:
			unknown++
		}
		for _, version := range versions {
			decoded, err := decodeKey(decoder, key, version.headers)
			if err != nil {
				return nil, 0, err
			}
			for _, id := range version.ids {
				if decoded != nil {
					forms = append(forms, qualified(id, decoded[0]))
				}
			}
		}
	}
	return forms, unknown, nil
}

// decodeKey returns the decoded form of a key, followed by those with the other names of its renamed fields. It returns
// nil if the key cannot be decoded or decoding does not change it.
func decodeKey(decoder upsert.Decoder, key []byte, headers []columns.Header) (forms [][]byte, _ error) {
	event, reason := decoder.Decode(&columns.Record{Key: key, Headers: headers})
	if typed.EndsRun(reason) {
		return nil, reason
	}
	if reason == nil && event.Record.Key != nil && !bytes.Equal(event.Record.Key, key) {
		forms = append([][]byte{bytes.Clone(event.Record.Key)}, event.KeyNames.Spellings(event.Record.Key)...)
	}
	return forms, nil
}

// qualified prefixes a decoded key with the schema id from its record's header, because the same bytes can mean a
// different key under another schema.
func qualified(id schema.ID, key []byte) []byte { return fmt.Appendf(nil, "\xff%s\xff%s", id, key) }

// qualifiedKey returns key prefixed with the key schema id from the row's headers, or nil if there is no such header.
// The last two leaf columns of scratch must be the header names and values.
func qualifiedKey(r *rewrite.Reader, row int64, key []byte, scratch *columns.Rows) ([]byte, error) {
	names := len(scratch.Leaves) - 2
	scratch.Reset()
	if err := r.Read(row, names, names+2, scratch); err != nil {
		return nil, err
	}
	values := scratch.Leaves[names+1].Cells
	for _, header := range [...]string{schema.KeyHeader, schema.ApicurioHeader(schema.KeyHeader)} {
		for i, name := range slices.Backward(scratch.Leaves[names].Cells) {
			if i < len(values) && string(scratch.Bytes(name)) == header {
				if frame, framed := schema.Unframe(key, scratch.Bytes(values[i])); framed {
					return qualified(frame.ID, key), nil
				}
				break
			}
		}
	}
	return nil, nil
}

// keySchema names a version of a topic's key schema.
type keySchema struct {
	headers []columns.Header // the headers of a record that uses this version
	ids     []schema.ID      // the schema's numeric id, followed by any GUIDs
}

// keySchemas returns all versions of the subject "<topic>-key", in every schema registry context.
func keySchemas(ctx context.Context, registry schema.Source, topic string) (versions []keySchema, _ error) {
	subjects := []string{topic + "-key"}
	for i := 0; i < len(subjects); i++ {
		numbers, err := registry.Versions(ctx, subjects[i])
		if err != nil && !errors.Is(err, schema.ErrNotFound) {
			return nil, err
		}
		for _, number := range numbers {
			stored, err := registry.Version(ctx, subjects[i], number)
			if err != nil {
				return nil, err
			}
			if len(versions) == 0 {
				subjects = append(subjects, stored.OtherSubjects...)
			}
			versions = append(versions, keySchemaOf(stored))
		}
	}
	return versions, nil
}

func keySchemaOf(stored schema.Stored) keySchema {
	ids := []schema.ID{{Number: stored.ID}}
	for _, text := range append([]string{stored.GUID}, stored.GUIDs...) {
		if guid, err := schema.ParseID(text); err == nil && !slices.Contains(ids, guid) {
			ids = append(ids, guid)
		}
	}
	value := binary.BigEndian.AppendUint32([]byte{0}, uint32(stored.ID))
	// Use the GUID, because the numeric id may be ambiguous across registry contexts.
	if len(stored.OtherSubjects) > 0 && len(ids) > 1 {
		value = append([]byte{1}, ids[1].GUID[:]...)
	}
	// The last byte selects the first message of a Protobuf schema.
	return keySchema{[]columns.Header{{Key: []byte(schema.KeyHeader), Value: append(value, 0)}}, ids}
}
