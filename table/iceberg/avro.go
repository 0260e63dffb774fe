package iceberg

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// compressAbove is the record count above which an Avro file is compressed. For smaller files, compression costs more
// than it saves.
const compressAbove = 16

// parseForWriting parses an Avro schema without its logical types, so that values are encoded as their physical types.
// The file's header still gets the full schema.
func parseForWriting(schemaText string) (*avro.Schema, error) {
	return avro.Parse(strings.ReplaceAll(schemaText, `"logicalType":`, `"physicalOf":`))
}

// encodeAvro encodes records as an Avro container file, with header as its metadata.
func encodeAvro[T any](schemaText string, header map[string]string, records []T) ([]byte, error) {
	schema, err := parseForWriting(schemaText)
	if err != nil {
		return nil, err
	}
	encoded := make([][]byte, len(records))
	for i := range records {
		if encoded[i], err = schema.Encode(&records[i]); err != nil {
			return nil, err
		}
	}
	return containerOf(schemaText, header, encoded)
}

// containerOf builds an Avro container file from records that are already encoded.
func containerOf(schemaText string, header map[string]string, records [][]byte) ([]byte, error) {
	schema, err := avro.Parse(schemaText)
	if err != nil {
		return nil, err
	}
	metadata := map[string][]byte{}
	for name, value := range header {
		metadata[name] = []byte(value)
	}
	// Use deflate even without compression: the library omits the null codec from the header, and PyIceberg rejects such a
	// file.
	level := flate.NoCompression
	if len(records) > compressAbove {
		level = flate.DefaultCompression
	}
	var out bytes.Buffer
	writer, err := ocf.NewWriter(&out, schema, ocf.WithSchema(schemaText), ocf.WithMetadata(metadata),
		ocf.WithCodec(ocf.DeflateCodec(level)))
	if err != nil {
		return nil, err
	}
	for i := range records {
		if _, err := writer.Write(records[i]); err != nil {
			return nil, errors.Join(err, writer.Close())
		}
	}
	err = writer.Close()
	return out.Bytes(), err
}

// decodeAvro visits the records of an Avro container file. Fields whose ids are in skipped may be omitted.
func decodeAvro(data []byte, skipped []int, visit func(record) error) error {
	var root *shape
	readerSchema := func(r *ocf.Reader) (*avro.Schema, error) {
		var schema any
		err := json.Unmarshal(r.Metadata()["avro.schema"], &schema)
		root = shapeOf(schema, map[string]*shape{})
		if err != nil || len(skipped) == 0 {
			return nil, err
		}
		dropFields(schema, skipped)
		text, err := json.Marshal(schema)
		// nil if a dropped field defined a named type that is still used; all fields are then decoded.
		narrower, _ := avro.Parse(string(text))
		return narrower, err
	}
	reader, err := ocf.NewReader(bytes.NewReader(data), ocf.WithReaderSchemaFunc(readerSchema))
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }()
	for {
		var value any
		if err := reader.Decode(&value); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := visit(root.record(value)); err != nil {
			return err
		}
	}
}

// dropFields removes the fields with the given ids from an Avro record schema in decoded JSON form. It descends into
// directly nested records, but not into unions or arrays.
func dropFields(schema any, ids []int) {
	record, _ := schema.(map[string]any)
	if fields, is := record["fields"].([]any); is {
		record["fields"] = slices.DeleteFunc(fields, func(member any) bool {
			field, _ := member.(map[string]any)
			id, _ := field["field-id"].(float64)
			dropFields(field["type"], ids)
			return slices.Contains(ids, int(id))
		})
	}
}

// shape maps the field ids of an Avro record to the names that its writer chose.
type shape struct {
	names    map[int]string
	children map[int]*shape
	fields   []map[string]any // the fields' JSON definitions, in schema order
}

// shapeOf returns the shape of the record in an Avro type, looking through unions and arrays; nil if there is none.
func shapeOf(schema any, named map[string]*shape) *shape {
	switch schema := schema.(type) {
	case string:
		return named[schema[strings.LastIndexByte(schema, '.')+1:]]
	case []any:
		for _, branch := range schema {
			if found := shapeOf(branch, named); found != nil {
				return found
			}
		}
	case map[string]any:
		fields, isRecord := schema["fields"].([]any)
		if !isRecord {
			return shapeOf(schema["items"], named)
		}
		s := &shape{names: map[int]string{}, children: map[int]*shape{}}
		name, _ := schema["name"].(string)
		named[name[strings.LastIndexByte(name, '.')+1:]] = s
		for _, field := range fields {
			field, _ := field.(map[string]any)
			s.fields = append(s.fields, field)
			if id, ok := field["field-id"].(float64); ok {
				s.names[int(id)], _ = field["name"].(string)
				s.children[int(id)] = shapeOf(field["type"], named)
			}
		}
		return s
	}
	return nil
}

func (s *shape) record(value any) record {
	values, _ := value.(map[string]any)
	if s == nil {
		s = &shape{}
	}
	return record{shape: s, values: values}
}

// record is a decoded Avro record whose fields are accessed by id. A missing field reads as its zero value.
type record struct {
	shape  *shape
	values map[string]any
}

func (r record) get(id int) any { return r.values[r.shape.names[id]] }

func (r record) require(ids ...int) error {
	for _, id := range ids {
		if r.get(id) == nil {
			return fmt.Errorf("the required field with id %d is missing", id)
		}
	}
	return nil
}

func (r record) child(id int) record { return r.shape.children[id].record(r.get(id)) }

func (r record) children(id int) []record {
	items, _ := r.get(id).([]any)
	records := make([]record, len(items))
	for i, item := range items {
		records[i] = r.shape.children[id].record(item)
	}
	return records
}

func (r record) text(id int) string {
	text, _ := r.get(id).(string)
	return text
}

// bytes returns the value of a bytes field. The result is nil if the field is null or missing, and non-nil if it is
// empty.
func (r record) bytes(id int) []byte {
	data, ok := r.get(id).([]byte)
	if ok && data == nil {
		return []byte{}
	}
	return data
}

func (r record) long(id int) int64 {
	n, _ := number(r.get(id))
	return n
}

func optional[T int32 | int64](value any) *T {
	if n, ok := number(value); ok {
		return new(T(n))
	}
	return nil
}

func numbers[T int32 | int64](value any) (list []T) {
	items, _ := value.([]any)
	for _, item := range items {
		n, _ := number(item)
		list = append(list, T(n))
	}
	return list
}

// number converts a decoded Avro int, long or date to an int64. A date becomes days since the Unix epoch.
func number(value any) (int64, bool) {
	switch value := value.(type) {
	case int32:
		return int64(value), true
	case int64:
		return value, true
	case time.Time:
		return value.Unix() / (24 * 60 * 60), true
	}
	return 0, false
}

// avroField returns the JSON of a required field.
func avroField(id int, name, kind string) string {
	return fmt.Sprintf(`{"name":%q,"type":%s,"field-id":%d}`, name, kind, id)
}

// avroOptional returns the JSON of an optional field.
func avroOptional(id int, name, kind string) string {
	return fmt.Sprintf(`{"name":%q,"type":["null",%s],"default":null,"field-id":%d}`, name, kind, id)
}

func avroRecord(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func avroArray(elementID int, kind string) string {
	return fmt.Sprintf(`{"type":"array","items":%s,"element-id":%d}`, kind, elementID)
}

// avroMap returns the Avro schema of an Iceberg map with int keys. The value's field id is keyID+1.
func avroMap(keyID int, kind string) string {
	pair := avroRecord(fmt.Sprintf("k%d_v%d", keyID, keyID+1), avroField(keyID, "key", avroInt),
		avroField(keyID+1, "value", kind))
	return fmt.Sprintf(`{"type":"array","items":%s,"logicalType":"map"}`, pair)
}

const (
	avroBoolean = `"boolean"`
	avroInt     = `"int"`
	avroLong    = `"long"`
	avroString  = `"string"`
	avroBytes   = `"bytes"`
	avroDate    = `{"type":"int","logicalType":"date"}`
)

// avroName escapes the characters that Avro does not allow in a name, as Iceberg's Java library does.
func avroName(name string) string {
	var out strings.Builder
	for i, c := range name {
		switch digit := '0' <= c && c <= '9'; {
		case digit && i == 0:
			fmt.Fprintf(&out, "_%c", c)
		case digit || c == '_' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z':
			out.WriteRune(c)
		default:
			fmt.Fprintf(&out, "_x%X", c)
		}
	}
	return out.String()
}

// nullable returns a pointer to list, or nil if list is nil, so that Avro encodes a nil slice as null rather than as
// empty.
func nullable[T any](list []T) *[]T {
	if list == nil {
		return nil
	}
	return &list
}
