package iceberg

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Values of Field.Type. Decimal returns the decimal types.
const (
	Boolean     = "boolean"
	Int         = "int"
	Long        = "long"
	Float       = "float"
	Double      = "double"
	Date        = "date"
	Time        = "time"
	Timestamp   = "timestamp"
	TimestampTZ = "timestamptz"
	String      = "string"
	UUID        = "uuid"
	Binary      = "binary"
	Struct      = "struct"
	List        = "list"
	Map         = "map"
)

// Decimal returns the name of a decimal type.
func Decimal(precision, scale int) string { return fmt.Sprintf("decimal(%d, %d)", precision, scale) }

// ParseDecimal returns the parameters of a decimal type, and reports whether the type is one.
func ParseDecimal(kind string) (precision, scale int, ok bool) {
	_, err := fmt.Sscanf(kind, "decimal(%d,%d)", &precision, &scale)
	return precision, scale, err == nil
}

// Field is a top-level column or a field nested in one.
type Field struct {
	ID       int
	Name     string
	Required bool
	Type     string
	Doc      string
	// Children are the fields of a struct, the "element" of a list, or the "key" and "value" of a map.
	Children []Field

	unknown object
}

// Schema is a version of a table's columns.
type Schema struct {
	ID     int
	Fields []Field

	unknown object
}

// Find returns the field at a path of names, or nil.
func (s *Schema) Find(path ...string) *Field {
	var found *Field
	fields := s.Fields
	for _, name := range path {
		i := slices.IndexFunc(fields, func(f Field) bool { return f.Name == name })
		if i < 0 {
			return nil
		}
		found, fields = &fields[i], fields[i].Children
	}
	return found
}

func highestID(fields []Field) int {
	highest := 0
	for _, f := range fields {
		highest = max(highest, f.ID, highestID(f.Children))
	}
	return highest
}

// MarshalJSON implements json.Marshaler.
func (s Schema) MarshalJSON() ([]byte, error) {
	return json.Marshal(s.unknown.with(map[string]any{"type": Struct, "schema-id": s.ID, "fields": orEmpty(s.Fields)}))
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Schema) UnmarshalJSON(data []byte) (err error) {
	*s = Schema{}
	s.unknown, err = parseObject(data, map[string]any{"schema-id": &s.ID, "fields": &s.Fields})
	return err
}

// MarshalJSON implements json.Marshaler.
func (f Field) MarshalJSON() ([]byte, error) {
	kind, err := f.typeJSON()
	if err != nil {
		return nil, err
	}
	known := map[string]any{"id": f.ID, "name": f.Name, "required": f.Required, "type": kind}
	if f.Doc != "" {
		known["doc"] = f.Doc
	}
	return json.Marshal(f.unknown.with(known))
}

func (f Field) typeJSON() (any, error) {
	switch {
	case f.Type == Struct:
		return map[string]any{"type": Struct, "fields": orEmpty(f.Children)}, nil
	case f.Type == List && len(f.Children) == 1:
		element := f.Children[0]
		kind, err := element.typeJSON()
		return map[string]any{
			"type": List, "element-id": element.ID, "element": kind, "element-required": element.Required,
		}, err
	case f.Type == Map && len(f.Children) == 2:
		key, value := f.Children[0], f.Children[1]
		keyKind, keyErr := key.typeJSON()
		valueKind, valueErr := value.typeJSON()
		return map[string]any{
			"type": Map, "key-id": key.ID, "key": keyKind,
			"value-id": value.ID, "value": valueKind, "value-required": value.Required,
		}, errors.Join(keyErr, valueErr)
	case f.Type == List || f.Type == Map || f.Type == "":
		return nil, fmt.Errorf("field %q has the invalid type %q with %d children", f.Name, f.Type, len(f.Children))
	}
	return f.Type, nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *Field) UnmarshalJSON(data []byte) (err error) {
	*f = Field{}
	var kind json.RawMessage
	f.unknown, err = parseObject(data, map[string]any{
		"id": &f.ID, "name": &f.Name, "required": &f.Required, "doc": &f.Doc, "type": &kind,
	})
	if err != nil {
		return err
	}
	return f.parseType(kind)
}

func (f *Field) parseType(data json.RawMessage) error {
	if len(data) > 0 && data[0] == '"' {
		return json.Unmarshal(data, &f.Type)
	}
	element, key, value := Field{Name: "element"}, Field{Name: "key", Required: true}, Field{Name: "value"}
	var elementKind, keyKind, valueKind json.RawMessage
	_, err := parseObject(data, map[string]any{
		"type": &f.Type, "fields": &f.Children,
		"element-id": &element.ID, "element": &elementKind, "element-required": &element.Required,
		"key-id": &key.ID, "key": &keyKind,
		"value-id": &value.ID, "value": &valueKind, "value-required": &value.Required,
	})
	switch {
	case err != nil:
		return fmt.Errorf("the type of field %q: %w", f.Name, err)
	case f.Type == List:
		err = element.parseType(elementKind)
		f.Children = []Field{element}
	case f.Type == Map:
		err = errors.Join(key.parseType(keyKind), value.parseType(valueKind))
		f.Children = []Field{key, value}
	}
	return err
}
