package connect

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
)

// Schema is a Kafka Connect schema, as the JSON converter writes it. Decoding does not replace null values with
// Default.
type Schema struct {
	Type       string                     `json:"type"`
	Name       string                     `json:"name"`  // the name of a logical type
	Field      string                     `json:"field"` // the field name, if this schema is a member of a struct
	Fields     []*Schema                  `json:"fields"`
	Items      *Schema                    `json:"items"`
	Keys       *Schema                    `json:"keys"`
	Values     *Schema                    `json:"values"`
	Parameters map[string]json.RawMessage `json:"parameters"`
	Optional   json.RawMessage            `json:"optional"`
	Default    json.RawMessage            `json:"default"`
	// Plain is the column type to use if Type is not a Connect type. It must be a scalar type whose JSON values
	// columns.Rows reads without conversion.
	Plain columns.Column `json:"-"`

	column  columns.Column // the column type, without children
	logical logical.Type
	meaning *schema.ConnectType // nil if its values need no conversion
	byField map[string]*Schema
	whole   *columns.Column // the column type with its children, cached by declared
	shape   *Shape
}

func parseSchema(text []byte) (*Schema, error) {
	var s *Schema
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, err
	}
	if s == nil {
		return nil, nil
	}
	return s, s.Resolve()
}

// Resolve checks a schema and prepares it for use.
func (s *Schema) Resolve() error {
	if s == nil {
		return errors.New("a field, an array or a map has no type")
	}
	var children []*Schema
	switch s.Type {
	case "struct":
		s.column.Type, s.byField, children = columns.Struct, map[string]*Schema{}, s.Fields
	case "array":
		s.column.Type, children = columns.List, []*Schema{s.Items}
	case "map":
		s.column.Type, children = columns.Map, []*Schema{s.Keys, s.Values}
	default:
		if err := s.resolvePrimitive(); err != nil {
			return err
		}
	}
	for _, child := range children {
		if err := child.Resolve(); err != nil {
			return err
		}
		if s.byField != nil {
			s.byField[child.Field] = child
		}
	}
	if err := s.resolveLogical(); err != nil {
		return err
	}
	s.resolveMeaning()
	return nil
}

// resolveMeaning sets s.meaning from those of its children.
func (s *Schema) resolveMeaning() {
	t := &schema.ConnectType{Type: s.Type, Logical: s.logical}
	switch s.Type {
	case "struct":
		for _, field := range s.Fields {
			t.AddField(field.Field, field.meaning)
		}
	case "array":
		t.Items = s.Items.meaning
	case "map":
		t.Keys, t.Items = s.Keys.meaning, s.Values.meaning
	}
	s.meaning = t.IfConverts()
}

// appendPlain appends a valid JSON value as columns.Rows reads it. s may be nil. A value that contradicts its schema is
// appended unchanged, so that it becomes a misfit.
func (s *Schema) appendPlain(dst, value []byte) []byte {
	if s == nil {
		return append(dst, value...)
	}
	return s.meaning.AppendText(dst, value)
}

func (s *Schema) resolvePrimitive() error {
	switch s.Type {
	case "boolean":
		s.column.Type = columns.Boolean
	case "int8", "int16", "int32":
		s.column.Type = columns.Int
	case "int64":
		s.column.Type = columns.Long
	case "float", "float32":
		s.column.Type = columns.Float
	case "double", "float64":
		s.column.Type = columns.Double
	case "string":
		s.column.Type, s.column.Short = columns.String, s.Name == "io.debezium.data.Enum"
	case "bytes":
		s.column.Type = columns.Binary
	default:
		if s.column = s.Plain; s.column.Type == "" {
			return fmt.Errorf("the type %.40q is unknown", s.Type)
		}
	}
	return nil
}

// resolveLogical applies a logical type. An unknown one keeps its underlying type.
func (s *Schema) resolveLogical() error {
	t, valid := logical.OfConnect(s.Name, func(name string) string {
		return strings.Trim(string(s.Parameters[name]), `"`)
	})
	switch {
	case !valid:
		return fmt.Errorf("the decimal %.40q has no scale", s.Field)
	case t.Kind == "":
	case t.Kind == logical.Decimal:
		s.column = columns.DecimalOf(t.Precision-t.Scale, t.Scale)
	case t.Kind == logical.VariableDecimal: // stored as a string, because a decimal column has a fixed scale
		s.column.Type = columns.String
	default:
		s.column.Type = columns.Type(t.Kind)
	}
	s.logical = t
	return nil
}

// LogicalType returns the date, time or fixed-scale decimal type for the name of a Connect or Debezium logical type. It
// returns nil for any other name, and for a decimal without a valid scale parameter. A date or time with a zero Unit is
// encoded as text.
func LogicalType(name string, parameters map[string]json.RawMessage) *columns.SourceType {
	s := Schema{Name: name, Parameters: parameters}
	switch err := s.resolveLogical(); {
	case err != nil || s.column.Type == "" || s.logical.Kind == logical.VariableDecimal:
		return nil
	case s.logical.Kind == logical.Decimal:
		return &columns.SourceType{Type: columns.Decimal, Precision: s.logical.Precision, Scale: s.logical.Scale}
	}
	return &columns.SourceType{Type: s.column.Type, Unit: s.logical.Unit}
}

// after returns the schema of the new row in Debezium's envelope, or nil.
func (s *Schema) after() *Schema {
	if s == nil {
		return nil
	}
	return s.byField["after"]
}

// Share fills the lazily computed fields of a resolved schema, so that several decoders can use it concurrently.
func (s *Schema) Share() {
	s.declared()
	if s.after() != nil {
		s.after().Shape()
	}
}

// RowFields returns the fields of the row: those of s itself or, if debezium is true, of its "after" member. It returns
// nil if that is not a struct.
func (s *Schema) RowFields(debezium bool) columns.Schema {
	if debezium {
		s = s.after()
	}
	if s == nil || s.column.Type != columns.Struct {
		return nil
	}
	return s.toColumn().Children
}

// declared returns the cached result of toColumn.
func (s *Schema) declared() *columns.Column {
	if s.whole == nil {
		s.whole = new(s.toColumn())
	}
	return s.whole
}

// toColumn converts a resolved schema to an unnamed column, including its children.
func (s *Schema) toColumn() columns.Column {
	column := s.column
	switch column.Type {
	case columns.List:
		return columns.ListOf(s.Items.toColumn())
	case columns.Map:
		return columns.MapOf(s.Values.toColumn())
	case columns.Struct:
		for _, field := range s.Fields {
			child := field.toColumn()
			child.Field = field.Field
			column.Children = append(column.Children, child)
		}
	}
	return column
}
