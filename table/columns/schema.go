package columns

import (
	"fmt"
	"slices"
)

// Type is the type of a column.
type Type string

// The column types.
const (
	Boolean   Type = "boolean"
	Int       Type = "int"
	Long      Type = "long"
	Double    Type = "double"
	Timestamp Type = "timestamp" // microseconds, UTC
	String    Type = "string"
	Binary    Type = "binary"
	JSON      Type = "json" // a string that holds any JSON value
	Struct    Type = "struct"
	List      Type = "list" // its one child is the element
)

// The types that are never inferred from a sample, but come from a schema. Users can also declare Decimal and Date.
const (
	Float          Type = "float"
	Decimal        Type = "decimal"
	Date           Type = "date"            // days since 1970
	TimeOfDay      Type = "time"            // microseconds since midnight
	LocalTimestamp Type = "local_timestamp" // microseconds, without a time zone
	UUID           Type = "uuid"            // 16 bytes; occurs only in columns that the table's owner has created
	Map            Type = "map"             // has two children: the key, which is a required String, and the value
)

// The highest Decimal precisions that are stored as an int and as a long, and the overall maximum.
const (
	IntPrecision  = 9
	LongPrecision = 18
	MaxPrecision  = 38
)

// Part identifies a column that holds a fixed part of the record, rather than a field of its value.
type Part string

// The parts of a record. The first eight are named as Spark's Kafka source names them.
const (
	Key           Part = "key"
	Value         Part = "value"
	Topic         Part = "topic"
	Partition     Part = "partition"
	Offset        Part = "offset"
	Time          Part = "timestamp"
	TimestampType Part = "timestampType"
	Headers       Part = "headers"
	Deleted       Part = "deleted" // a boolean that is true for a tombstone
	Other         Part = "other"   // a JSON object of the fields that fit no column
)

// Column is a column of a table, or a child of one.
type Column struct {
	Name  string `json:"name"`
	Type  Type   `json:"type"`
	Holds Part   `json:"holds,omitempty"`
	// Field identifies the record field that the column holds: its name when it first got a column, with a suffix such as
	// #2 if another field already had that name. See Aliases for later names.
	Field    string `json:"field,omitempty"`
	Required bool   `json:"required,omitempty"`
	Short    bool   `json:"short,omitempty"` // short strings, which get a dictionary and min/max statistics
	Children Schema `json:"children,omitempty"`

	ID        int  `json:"id,omitempty"`        // the field id in an Iceberg table
	Precision int  `json:"precision,omitempty"` // set for a Decimal
	Scale     int  `json:"scale,omitempty"`     // set for a Decimal
	Bounded   bool `json:"bounded,omitempty"`   // needs min/max statistics although its values may be long

	// NotNull marks a column that the Iceberg table requires, although records may lack the field. Its cells use the
	// definition levels of an optional column, and Rows.Add rejects a record that leaves it null.
	NotNull bool `json:"not_null,omitempty"`
	// Unbound marks a column that the table's owner created outside firn, and that is not matched to a record field yet.
	// See Schema.Bind.
	Unbound bool `json:"unbound,omitempty"`
	// Owned marks a column that the table's owner created outside firn. It is never replaced, and is widened only to
	// follow a record's schema, not to fit observed values.
	Owned bool `json:"owned,omitempty"`
	// Mixed marks a column whose field has had several types in its schemas, or whose type the user has declared. It
	// accepts any scalar that converts to its type without loss.
	Mixed bool `json:"mixed,omitempty"`
	// BytesOrText marks a field that has been declared both as bytes and as a string. The two cannot be told apart in the
	// JSON of the "other" column.
	BytesOrText bool `json:"bytes_or_text,omitempty"`
	// Former is the column that this one replaced in a type change, or nil. It has a different id, and older data files
	// may still contain it.
	Former *Column `json:"former,omitempty"`

	// Aliases are the names that schemas have had for the field, the newest first. If it is empty, the only name is Field.
	Aliases []string `json:"aliases,omitempty"`
	// Numbers maps the full name of a Protobuf message to the field's number in that message.
	Numbers map[string]int32 `json:"numbers,omitempty"`
	// Origins holds an identifier of the field for each Avro schema that contains it. A table's column stores them only if
	// names are ambiguous, because one field has reused another's former name.
	Origins []uint64 `json:"origins,omitempty"`

	history fieldHistory
	doubt   doubt // used only by Repair
}

// Schema lists the columns of a table, in order. A field has several columns if its type changed and the existing
// column could not be widened or replaced. Each of them takes the values that fit it, and the last one is the field's
// current column.
type Schema []Column

// Raw returns the schema that stores record keys and values unparsed. key and value must each be String or Binary.
func Raw(key, value Type) Schema {
	schema := Schema{
		{Holds: Key, Type: key},
		{Holds: Value, Type: value},
		{Holds: Topic, Type: String, Required: true, Short: true},
		{Holds: Partition, Type: Int, Required: true},
		{Holds: Offset, Type: Long, Required: true},
		{Holds: Time, Type: Timestamp},
		{Holds: TimestampType, Type: Int, Required: true},
		{Holds: Headers, Type: List, Required: true, Children: Schema{{
			Name: elementName, Type: Struct, Required: true,
			Children: Schema{{Name: "key", Type: String, Required: true}, {Name: "value", Type: Binary}},
		}}},
	}
	for i := range schema {
		schema[i].Name = string(schema[i].Holds)
	}
	return schema
}

const elementName = "element"

// ListOf returns an unnamed List column with the given element.
func ListOf(element Column) Column {
	element.Name = elementName
	return Column{Type: List, Children: Schema{element}}
}

// MapOf returns an unnamed Map column with String keys and the given value.
func MapOf(value Column) Column {
	value.Name = "value"
	return Column{Type: Map, Children: Schema{{Name: "key", Type: String, Required: true}, value}}
}

// Clone returns a copy that shares no children with the schema.
func (s Schema) Clone() Schema {
	clone := slices.Clone(s)
	for i := range clone {
		clone[i].Children = clone[i].Children.Clone()
	}
	return clone
}

// Typed returns the initial schema for a table with one column per field of the record value. It contains only "other"
// and the kafka_* metadata columns. Sample.Extend and Schema.Merge add the field columns.
func Typed(key Type) Schema {
	schema := Schema{{Name: string(Other), Holds: Other, Type: JSON}}
	for _, column := range append(Raw(key, Binary), Column{Holds: Deleted, Type: Boolean, Required: true}) {
		if column.Holds != Value {
			column.Name = "kafka_" + string(column.Holds)
			schema = append(schema, column)
		}
	}
	return schema
}

// Of returns the column that holds the given part of a record, or nil.
func (s Schema) Of(part Part) *Column {
	if i := slices.IndexFunc(s, func(c Column) bool { return c.Holds == part }); i >= 0 {
		return &s[i]
	}
	return nil
}

// TypeOf returns the type of the column that holds the given part of a record, or "" if there is none.
func (s Schema) TypeOf(part Part) Type {
	for i := range s {
		if s[i].Holds == part {
			return s[i].Type
		}
	}
	return ""
}

// Check validates a schema that was loaded from storage.
func (s Schema) Check() error {
	var fields, parts Schema
	for _, column := range s {
		if column.Holds == "" {
			fields = append(fields, column)
		} else {
			parts = append(parts, column)
		}
	}
	bytes := func(part Part) Type {
		if s.TypeOf(part) == String {
			return String
		}
		return Binary
	}
	first := max(slices.IndexFunc(s, func(c Column) bool { return c.Holds != "" }), 0)
	typed := s[first : first+len(parts)].equal(Typed(bytes(Key)))
	if !typed && !s.equal(Raw(bytes(Key), bytes(Value))) || fields.Leaves() > maxDeclaredLeaves {
		return fmt.Errorf("its %d columns do not match an export", len(s))
	}
	return s.checkFields(0)
}

func (s Schema) checkFields(depth int) error {
	names := map[string]bool{}
	for _, c := range s {
		isPart := depth == 0 && c.Holds != ""
		if names[c.Name] || !isPart && (!c.isValid() || c.Required || c.Holds != "" || depth > maxDeclaredDepth) {
			return fmt.Errorf("column %q of type %q is not an export column", c.Name, c.Type)
		}
		names[c.Name] = true
		if isPart {
			continue
		}
		if c.Type == Map {
			c.Children = c.Children[1:]
		}
		if err := c.Children.checkFields(depth + 1); err != nil {
			return err
		}
	}
	return nil
}

// isValid reports whether a column has a known type, and the children that the type requires.
func (c *Column) isValid() bool {
	switch c.Type {
	case Boolean, Int, Long, Float, Double, Date, TimeOfDay, Timestamp, LocalTimestamp, String, Binary, JSON, UUID:
		return len(c.Children) == 0
	case Decimal:
		return len(c.Children) == 0 && max(c.Scale, 1) <= c.Precision && c.Precision <= MaxPrecision && c.Scale >= 0
	case Struct:
		return len(c.Children) > 0
	case List:
		return len(c.Children) == 1
	case Map:
		return len(c.Children) == 2 && c.Children[:1].equal(MapOf(Column{}).Children[:1])
	}
	return false
}

func (s Schema) equal(other Schema) bool {
	return slices.EqualFunc(s, other, func(a, b Column) bool {
		return a.Name == b.Name && a.Type == b.Type && a.Holds == b.Holds && a.Required == b.Required &&
			a.Children.equal(b.Children)
	})
}

// Leaves counts the columns without children, at any depth.
func (s Schema) Leaves() (count int) {
	for i := range s {
		count += max(s[i].Children.Leaves(), 1)
	}
	return count
}
