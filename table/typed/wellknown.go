package typed

import (
	"math"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// applyWellKnown maps a well-known message, such as google.protobuf.Timestamp, to the corresponding column type. An
// invalid value stays a struct, and so does not fit the column.
func (m *protoMessage) applyWellKnown(descriptor protoreflect.MessageDescriptor) {
	as := logical.OfMessage(descriptor)
	if as.Kind != "" {
		m.declared = &columns.SourceType{Type: columns.Type(as.Kind), Unit: as.Unit}
	}
	switch as.Kind {
	case logical.Timestamp:
		fine := &columns.SourceType{Type: columns.Timestamp, Unit: time.Nanosecond}
		m.convert = func(r *reader, at int) { r.timestamp(at, m.declared, fine) }
	case logical.Date, logical.TimeOfDay:
		m.convert = func(r *reader, at int) {
			if count, valid := as.Count(func(member int) int64 { return r.integer(at, member) }); valid {
				r.Set(at, m.declared, uint64(count))
			}
		}
	case logical.VariableDecimal:
		m.declared, m.convert = sourceType(columns.String), m.decimal
	}
	switch descriptor.FullName() {
	case "google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		if len(m.fields) == 1 || len(m.fields) > 0 && len(m.fields[0].oneof) == len(m.fields) {
			m.declared, m.convert = sourceType(columns.JSON), m.unwrap
		}
	case "google.protobuf.BoolValue", "google.protobuf.Int32Value", "google.protobuf.Int64Value",
		"google.protobuf.UInt32Value", "google.protobuf.UInt64Value", "google.protobuf.FloatValue",
		"google.protobuf.DoubleValue", "google.protobuf.StringValue", "google.protobuf.BytesValue":
		if len(m.fields) == 1 && m.fields[0].message == nil {
			m.declared, m.convert = m.source.Members[0].Type, m.unwrap
		}
	}
}

// integer returns the value of an integer member of the struct at r.Data[at].
func (r *reader) integer(at, member int) int64 {
	return int64(r.Data[int(r.Data[at].Bits)+member].Bits)
}

func (r *reader) timestamp(at int, coarse, fine *columns.SourceType) {
	seconds, nanos := r.integer(at, 0), r.integer(at, 1)
	for _, t := range [...]*columns.SourceType{coarse, fine} {
		unit, perSecond := int64(t.Unit), int64(time.Second/t.Unit)
		limit := math.MaxInt64 / perSecond
		if -limit < seconds && seconds < limit && uint64(nanos) < uint64(time.Second) && nanos%unit == 0 {
			r.Set(at, t, uint64(seconds*perSecond+nanos/unit))
			return
		}
	}
}

func (m *protoMessage) decimal(r *reader, at int) {
	r.Set(at, m.declared, r.decimalText(r.Content(int(r.Data[at].Bits)), int32(r.integer(at, 2))))
}

// unwrap replaces a decoded wrapper message, such as Int32Value or Value, with the value of the field that is set. An
// enum field is taken to be NullValue, and becomes null.
func (m *protoMessage) unwrap(r *reader, at int) {
	first := int(r.Data[at].Bits)
	r.Set(at, nil, 0)
	for i, field := range m.fields {
		if d := r.Data[first+i]; d.Type != nil && field.enum == nil {
			r.Set(at, d.Type, d.Bits)
		}
	}
}

// fixedDecimal returns the type of a confluent.type.Decimal whose field declares a scale, or nil.
func fixedDecimal(field protoreflect.FieldDescriptor) *columns.SourceType {
	if field.Message().FullName() != logical.ConfluentDecimal {
		return nil
	}
	parameters := map[string]any{}
	field.Options().ProtoReflect().Range(func(option protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		meta, isMessage := value.Interface().(protoreflect.Message)
		if !isMessage || option.FullName() != "confluent.field_meta" {
			return true
		}
		if params := meta.Descriptor().Fields().ByName("params"); params != nil && params.IsMap() {
			for key, value := range meta.Get(params).Map().Range {
				parameters[key.String()] = value.String()
			}
		}
		return false
	})
	parameters["connect.decimal.precision"] = parameters["precision"]
	return connect.LogicalType("org.apache.kafka.connect.data.Decimal", connectParameters(parameters))
}
