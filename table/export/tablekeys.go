package export

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

// TableKeys returns the decoded forms that some keys of a topic have in a table with a layout.
func TableKeys(ctx context.Context, layout Layout, registry schema.Source, topic string, keys [][]byte) (
	forms [][]byte, err error,
) {
	var decoder upsert.Decoder = &connect.Decoder{
		Schemas: layout.Schema == SchemaConnect, Debezium: layout.Mode == ModeDebezium,
	}
	headers := [][]columns.Header{nil}
	if layout.Schema == SchemaRegistry {
		decoder = typed.NewSchemas(registry).Decoder(ctx, typed.Options{})
		if headers, err = keyHeaders(ctx, registry, topic); err != nil {
			return nil, err
		}
	}
	for _, key := range keys {
		first := len(forms)
		for _, header := range headers {
			event, reason := decoder.Decode(&columns.Record{Key: key, Headers: header})
			if typed.EndsRun(reason) {
				return nil, reason
			}
			if reason != nil || event.Record.Key == nil || bytes.Equal(event.Record.Key, key) ||
				slices.ContainsFunc(forms[first:], func(form []byte) bool { return bytes.Equal(form, event.Record.Key) }) {
				continue
			}
			if forms = append(forms, bytes.Clone(event.Record.Key)); header == nil { // the key names its own schema
				break
			}
		}
	}
	return forms, nil
}

// keyHeaders returns the headers that a record may have for its key: none, or the id of a version of the key's subject.
func keyHeaders(ctx context.Context, registry schema.Source, topic string) ([][]columns.Header, error) {
	headers, subject := [][]columns.Header{nil}, topic+"-key"
	versions, err := registry.Versions(ctx, subject)
	if err != nil && !errors.Is(err, schema.ErrNotFound) {
		return nil, err
	}
	for _, version := range versions {
		stored, err := registry.Version(ctx, subject, version)
		if err != nil {
			return nil, err
		}
		// The last byte selects the first message of a Protobuf schema.
		id := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(stored.ID)), 0)
		headers = append(headers, []columns.Header{{Key: []byte(schema.KeyHeader), Value: id}})
	}
	return headers, nil
}
