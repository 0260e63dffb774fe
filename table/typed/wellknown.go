package typed

import (
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

const confluentDecimal = "confluent.type.Decimal"

// applyWellKnown maps a well-known message, such as google.protobuf.Timestamp, to the corresponding column type. Anyone
// can define a message with such a name, so its fields are checked too. An invalid value stays a struct, and so does
// not fit the column.
func (m *protoMessage) applyWellKnown(name protoreflect.FullName) {
	const i32, i64 = columns.Int, columns.Long
	as := func(kind columns.Type, unit time.Duration, convert func(*reader, int), fields ...columns.Type) {
		nested := slices.ContainsFunc(m.fields, func(f *protoField) bool { return f.message != nil })
		if !nested && hasTypes(m.source, fields...) {
			m.declared, m.convert = &columns.SourceType{Type: kind, Unit: unit}, convert
		}
	}
	switch name {
	case "google.protobuf.Timestamp":
		fine := &columns.SourceType{Type: columns.Timestamp, Unit: time.Nanosecond}
		as(columns.Timestamp, time.Microsecond, func(r *reader, at int) { r.timestamp(at, m.declared, fine) }, i64, i32)
	case "google.type.Date":
		as(columns.Date, columns.Day, m.date, i32, i32, i32)
	case "google.type.TimeOfDay":
		as(columns.TimeOfDay, time.Nanosecond, m.timeOfDay, i32, i32, i32, i32)
	case confluentDecimal:
		as(columns.String, 0, m.decimal, columns.Binary, i64, i32)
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

func (m *protoMessage) date(r *reader, at int) {
	year, month, day := int(r.integer(at, 0)), time.Month(r.integer(at, 1)), int(r.integer(at, 2))
	t := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	if year > 0 && t.Month() == month && t.Day() == day { // reject partial dates, in which the year, month or day is 0
		r.Set(at, m.declared, uint64(t.Unix()/int64(columns.Day/time.Second)))
	}
}

func (m *protoMessage) timeOfDay(r *reader, at int) {
	var nanos uint64
	for i, limit := range [...]uint64{24, 60, 60, uint64(time.Second)} {
		part := uint64(r.integer(at, i))
		if part >= limit {
			return
		}
		nanos = nanos*limit + part
	}
	r.Set(at, m.declared, nanos)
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
	if field.Message().FullName() != confluentDecimal {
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
