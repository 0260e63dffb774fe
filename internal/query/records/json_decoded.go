package records

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Schema identifies the schema, in the schema registry, of a key or value that is represented as JSON.
type Schema struct {
	ID int32 `json:"id,omitempty"`
	// Identifies the schema if a record header refers to it by GUID instead of by ID.
	GUID    string `json:"guid,omitempty"`
	Message string `json:"message,omitempty"` // the message type, for a Protobuf schema
}

// Schemas holds the schemas with which a record was decoded. A nil field means that the key or value was not decoded.
type Schemas struct {
	KeySchema   *Schema `json:"key_schema,omitempty"`
	ValueSchema *Schema `json:"value_schema,omitempty"`
}

type schemasKey struct{}

// Attach stores s in the record's Context, from which SchemasOf retrieves it. It does nothing if s is empty.
func (s Schemas) Attach(record *kgo.Record) {
	if s != (Schemas{}) {
		record.Context = context.WithValue(context.Background(), schemasKey{}, s)
	}
}

// SchemasOf returns the schemas that Attach stored in a record.
func SchemasOf(record *kgo.Record) (s Schemas) {
	if record.Context != nil {
		s, _ = record.Context.Value(schemasKey{}).(Schemas)
	}
	return s
}

// decodedJSON is a variant of JSON in which a key or value that was decoded with a schema is embedded as a JSON value
// instead of as a string.
type decodedJSON struct {
	JSON
	Key   any `json:"key"`
	Value any `json:"value"`
}

func newDecodedJSON(record *kgo.Record, schemas Schemas) decodedJSON {
	line := decodedJSON{JSON: newJSON(record)}
	line.Schemas, line.Key, line.Value = schemas, line.JSON.Key, line.JSON.Value
	if schemas.KeySchema != nil {
		line.Key = json.RawMessage(record.Key)
	}
	if schemas.ValueSchema != nil {
		line.Value = json.RawMessage(record.Value)
	}
	return line
}

// contentOf returns the bytes of a key or value in JSON input. With a schema and no encoding, it returns raw unchanged,
// even if raw is a string or null. Otherwise it behaves like bytesOf.
func contentOf(raw json.RawMessage, encoding string, schema *Schema) ([]byte, error) {
	if schema != nil && encoding == "" {
		return raw, nil
	}
	return bytesOf(raw, encoding)
}
