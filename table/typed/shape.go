package typed

import (
	"encoding/json"
	"slices"

	"github.com/firnlog/firn/internal/schema/jsontree"
	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// shapes lazily computes the connect.Shape of a type, for use as a Debezium key or as the envelope of a row.
type shapes struct{ key, row func() *connect.Shape }

// keyShape returns the shape of r as a Debezium primary key. Protobuf schemas do not declare key fields as required, so
// for Protobuf it marks them all as such.
func (r *root) keyShape() *connect.Shape {
	shape := shapeOf(r.fields(false), r.avro)
	for i := 0; r.avro == nil && i < len(shape.Fields); i++ {
		shape.Fields[i].Required = true
	}
	return shape
}

func (r *root) rowShape() *connect.Shape {
	var row *avroType
	if at := indexOfMember(r.row, "after"); at >= 0 && r.avro != nil && r.avro.encoding == avroRecord {
		row = r.avro.children[at]
		if branch := slices.IndexFunc(row.children, isAvro(avroRecord)); row.encoding == avroUnion && branch >= 0 {
			row = row.children[branch]
		}
	}
	return shapeOf(r.fields(true), row)
}

func isAvro(encoding avroEncoding) func(*avroType) bool {
	return func(t *avroType) bool { return t.encoding == encoding }
}

func indexOfMember(t *columns.SourceType, name string) int {
	return slices.IndexFunc(t.Members, func(m columns.Member) bool { return m.Name == name })
}

// shapeOf builds a connect.Shape from fields, taking their defaults and nullability from the Avro record. record is nil
// for Protobuf, which does not carry database defaults.
func shapeOf(fields columns.Schema, record *avroType) *connect.Shape {
	shape := &connect.Shape{}
	for _, column := range fields {
		field := connect.Field{Column: column}
		if record != nil && record.encoding == avroRecord {
			if at := indexOfMember(record.source, column.Field); at >= 0 {
				t := record.children[at]
				field.Default = plainDefault(record.defaults[at], t.declared)
				field.Required = t.encoding != avroUnion || !slices.ContainsFunc(t.children, isAvro(avroNull))
			}
		}
		shape.Fields = append(shape.Fields, field)
	}
	return shape
}

// plainDefault returns the default of an Avro field as the JSON that columns.Rows reads.
func plainDefault(value any, t *columns.SourceType) []byte {
	switch value := value.(type) {
	case int32:
		return plainDefault(int64(value), t)
	case int64:
		if t.Unit != 0 {
			return columns.AppendTime(nil, t.Type, value, t.Unit)
		}
	case []byte:
		if t.Type == columns.Decimal && len(value) <= maxDecimalBytes {
			return append(logical.AppendDecimal([]byte(`"`), value, t.Scale), '"')
		}
	}
	text, err := json.Marshal(value)
	if err != nil {
		return []byte("{}") // JSON has no NaN or infinity; an object fits no numeric column, so the default counts as unknown
	}
	return text
}

// jsonDefault returns the default of a JSON Schema property, or nil. It also looks in the oneOf branches, where an
// optional property may declare it.
func jsonDefault(property *jsontree.Object) []byte {
	for _, part := range append([]any{property}, listIn(property, "oneOf")...) {
		if node, _ := part.(*jsontree.Object); node != nil && node.Values["default"] != nil {
			return []byte(jsontree.Print(node.Values["default"]))
		}
	}
	return nil
}
