package typed

import (
	"cmp"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/table/columns"
)

const (
	// UnknownFields is the name of a synthetic last member of every message. It holds the encoded fields that the schema
	// does not define, and gets no column.
	UnknownFields = "#unknown"
	// uint64Digits is the precision of the decimal that holds a uint64.
	uint64Digits = 20
)

// protoMessage is a message type that is prepared for decoding.
type protoMessage struct {
	fields   []*protoField
	byNumber map[protowire.Number]*protoField
	unknown  *columns.SourceType
	cost     int
	source   *columns.SourceType // the type of the decoded datum
	declared *columns.SourceType // the type from which the column is derived
	// Converts a decoded well-known message, such as Timestamp, to its column type; may be nil.
	convert func(r *reader, at int)
}

type protoField struct {
	index    int
	number   protowire.Number
	kind     protoreflect.Kind
	wire     protowire.Type
	source   *columns.SourceType // the type of a single value
	repeated *columns.SourceType // the list or map type of a repeated field; nil for other fields
	implicit bool                // true if an absent value means zero rather than null
	oneof    []*protoField       // the members of its oneof, including itself
	message  *protoMessage
	enum     protoreflect.EnumValueDescriptors
	keyText  *columns.SourceType // the string type to which a map's keys are converted
}

// protoCompiler compiles the messages of one Protobuf schema for decoding, and caches them by name.
type protoCompiler map[protoreflect.FullName]*protoMessage

func (c protoCompiler) message(descriptor protoreflect.MessageDescriptor) *protoMessage {
	name := descriptor.FullName()
	if m := c[name]; m != nil {
		return m
	}
	m := &protoMessage{
		byNumber: map[protowire.Number]*protoField{}, source: sourceType(columns.Struct),
		unknown: &columns.SourceType{Type: columns.List, Element: sourceType(columns.Binary)},
	}
	c[name], m.declared = m, m.source
	oneofs := map[protoreflect.OneofDescriptor][]*protoField{}
	for i := range descriptor.Fields().Len() {
		described := descriptor.Fields().Get(i)
		field, declared := c.field(described)
		m.fields, m.byNumber[field.number] = append(m.fields, field), field
		m.source.Members = append(m.source.Members, columns.Member{
			Name: string(described.Name()), Numbers: map[string]int32{string(name): int32(field.number)}, Type: declared,
		})
		if oneof := described.ContainingOneof(); oneof != nil {
			oneofs[oneof] = append(oneofs[oneof], field)
		}
	}
	for _, fields := range oneofs {
		for _, field := range fields {
			field.oneof = fields
		}
	}
	m.source.Members = append(m.source.Members, columns.Member{Name: UnknownFields, Type: sourceType("")})
	m.cost = costOf(m.source)
	m.applyWellKnown(descriptor)
	return m
}

func (c protoCompiler) field(d protoreflect.FieldDescriptor) (f *protoField, declared *columns.SourceType) {
	f = &protoField{
		index: d.Index(), number: d.Number(), kind: d.Kind(), wire: wireType(d.Kind()), source: protoScalar(d.Kind()),
		implicit: !d.HasPresence() || d.ContainingMessage().IsMapEntry(),
	}
	declared = f.source
	if d.Message() != nil {
		f.message = c.message(d.Message())
		declared = cmp.Or(fixedDecimal(d), f.message.declared)
	} else if d.Enum() != nil {
		f.enum = d.Enum().Values()
	}
	switch {
	case isMap(d):
		_, value := c.field(d.MapValue())
		f.repeated, f.keyText = &columns.SourceType{Type: columns.Map, Element: value}, sourceType(columns.String)
	case d.Cardinality() == protoreflect.Repeated:
		f.repeated = &columns.SourceType{Type: columns.List, Element: declared}
	default:
		return f, declared
	}
	return f, f.repeated
}

// isMap reports whether a field is a valid map. It checks the entry type too, which a schema may declare by hand.
func isMap(d protoreflect.FieldDescriptor) bool {
	if !d.IsMap() || d.Message().Fields().Len() != 2 {
		return false
	}
	key, value := d.Message().Fields().Get(0), d.Message().Fields().Get(1)
	return key.Number() == 1 && value.Number() == 2 && key.Message() == nil &&
		key.Cardinality() != protoreflect.Repeated && value.Cardinality() != protoreflect.Repeated
}

func protoScalar(kind protoreflect.Kind) *columns.SourceType {
	switch kind {
	case protoreflect.BoolKind:
		return sourceType(columns.Boolean)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return sourceType(columns.Int)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind, protoreflect.Uint32Kind,
		protoreflect.Fixed32Kind:
		return sourceType(columns.Long)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return &columns.SourceType{Type: columns.Decimal, Precision: uint64Digits, Integer: true}
	case protoreflect.FloatKind:
		return sourceType(columns.Float)
	case protoreflect.DoubleKind:
		return sourceType(columns.Double)
	case protoreflect.StringKind, protoreflect.EnumKind:
		return &columns.SourceType{Type: columns.String, Short: kind == protoreflect.EnumKind}
	case protoreflect.BytesKind:
		return sourceType(columns.Binary)
	}
	return nil
}

func wireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.VarintType
}
