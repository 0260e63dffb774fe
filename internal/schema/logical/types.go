package logical

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Kind is the meaning of a value. The kinds that are also column types have the same names.
type Kind string

// The kinds. The zero Kind means that a value has no logical type.
const (
	Date           Kind = "date"
	TimeOfDay      Kind = "time"
	Timestamp      Kind = "timestamp"
	LocalTimestamp Kind = "local_timestamp"
	Decimal        Kind = "decimal"
	// VariableDecimal is a decimal whose values each have their own scale.
	VariableDecimal Kind = "variable_decimal"
	// UUID is a UUID in 16 bytes.
	UUID Kind = "uuid"
	// Interval is Avro's duration: months, days and milliseconds.
	Interval Kind = "interval"
)

const (
	// Day is the unit of a Date.
	Day = 24 * time.Hour
	// VariableScaleDecimal is the name of Debezium's VariableDecimal: a struct of "scale" and the unscaled "value".
	VariableScaleDecimal = "io.debezium.data.VariableScaleDecimal"
	// ConfluentDecimal is the name of the Protobuf message for a VariableDecimal: "value", "precision" and "scale".
	ConfluentDecimal = "confluent.type.Decimal"

	// defaultPrecision is that of a Connect decimal that declares none. It is the most that a table can store.
	defaultPrecision = 38
)

// Type is a logical type.
type Type struct {
	Kind Kind
	// Unit is what a date or time counts. It is zero if the value is text.
	Unit             time.Duration
	Precision, Scale int // of a Decimal
}

// EndsInZ reports whether a value is text to which Debezium appends a Z, although it has no time zone.
func (t Type) EndsInZ() bool {
	return t.Unit == 0 && (t.Kind == Date || t.Kind == TimeOfDay || t.Kind == LocalTimestamp)
}

// OfConnect returns the type with a name of Kafka Connect or Debezium. parameter returns the text of a parameter.
// valid is false for a decimal without a scale.
func OfConnect(name string, parameter func(name string) string) (t Type, valid bool) {
	const connect, debezium = "org.apache.kafka.connect.data.", "io.debezium.time."
	switch name {
	case connect + "Decimal":
		scale, err := strconv.ParseInt(parameter("scale"), 10, 16)
		precision, unknown := strconv.ParseInt(parameter("connect.decimal.precision"), 10, 16)
		if unknown != nil || precision < 1 {
			precision = defaultPrecision
		}
		return Type{Kind: Decimal, Precision: int(precision), Scale: int(scale)}, err == nil
	case VariableScaleDecimal:
		t.Kind = VariableDecimal
	case connect + "Date", debezium + "Date":
		t.Kind, t.Unit = Date, Day
	case connect + "Time", debezium + "Time":
		t.Kind, t.Unit = TimeOfDay, time.Millisecond
	case debezium + "MicroTime":
		t.Kind, t.Unit = TimeOfDay, time.Microsecond
	case debezium + "NanoTime":
		t.Kind, t.Unit = TimeOfDay, time.Nanosecond
	case connect + "Timestamp":
		t.Kind, t.Unit = Timestamp, time.Millisecond
	case debezium + "Timestamp":
		t.Kind, t.Unit = LocalTimestamp, time.Millisecond
	case debezium + "MicroTimestamp":
		t.Kind, t.Unit = LocalTimestamp, time.Microsecond
	case debezium + "NanoTimestamp":
		t.Kind, t.Unit = LocalTimestamp, time.Nanosecond
	case debezium + "ZonedTimestamp":
		t.Kind = Timestamp
	case debezium + "IsoDate":
		t.Kind = Date
	case debezium + "IsoTime":
		t.Kind = TimeOfDay
	case debezium + "IsoTimestamp":
		t.Kind = LocalTimestamp
	}
	return t, true
}

// OfAvro returns the logical type of a primitive or fixed Avro type, and ignores one that does not suit it. A type of
// Kafka Connect takes precedence over Avro's, because Connect declares a decimal of unknown precision to Avro as having
// 64 digits.
func OfAvro(node *avro.SchemaNode) Type {
	name, _ := node.Props["connect.name"].(string)
	parameters, _ := node.Props["connect.parameters"].(map[string]any)
	t, valid := OfConnect(name, func(name string) string { return fmt.Sprint(parameters[name]) })
	switch {
	case !valid || t.Kind == "" || t.Kind == VariableDecimal:
		return ofStandardAvro(node)
	case t.Kind == Decimal:
		if node.Type != "bytes" && node.Type != "fixed" {
			return ofStandardAvro(node)
		}
	case t.Unit != 0 && node.Type != "int" && node.Type != "long", t.Unit == 0 && node.Type != "string":
		return Type{}
	}
	return t
}

func ofStandardAvro(node *avro.SchemaNode) (t Type) {
	const uuidBytes, intervalBytes = 16, 12
	switch node.Type + " " + node.LogicalType {
	case "int date":
		t.Kind = Date
	case "int time-millis", "long time-micros":
		t.Kind = TimeOfDay
	case "long timestamp-millis", "long timestamp-micros", "long timestamp-nanos":
		t.Kind = Timestamp
	case "long local-timestamp-millis", "long local-timestamp-micros", "long local-timestamp-nanos":
		t.Kind = LocalTimestamp
	case "bytes decimal", "fixed decimal":
		if node.Precision >= 1 {
			t = Type{Kind: Decimal, Precision: node.Precision, Scale: node.Scale}
		}
	case "bytes big-decimal":
		t.Kind = VariableDecimal
	case "fixed uuid":
		if node.Size == uuidBytes {
			t.Kind = UUID
		}
	case "fixed duration":
		if node.Size == intervalBytes {
			t.Kind = Interval
		}
	}
	if t.Kind != "" {
		t.Unit = map[string]time.Duration{
			"date": Day, "millis": time.Millisecond, "micros": time.Microsecond, "nanos": time.Nanosecond,
		}[node.LogicalType[strings.LastIndexByte(node.LogicalType, '-')+1:]]
	}
	return t
}

// OfMessage returns the logical type of a well-known Protobuf message. Anyone can define a message with such a name, so
// its fields are checked too.
func OfMessage(message protoreflect.MessageDescriptor) Type {
	const i32, i64 = protoreflect.Int32Kind, protoreflect.Int64Kind
	switch name := message.FullName(); {
	case name == "google.protobuf.Timestamp" && hasFields(message, i64, i32):
		return Type{Kind: Timestamp, Unit: time.Microsecond}
	case name == "google.type.Date" && hasFields(message, i32, i32, i32):
		return Type{Kind: Date, Unit: Day}
	case name == "google.type.TimeOfDay" && hasFields(message, i32, i32, i32, i32):
		return Type{Kind: TimeOfDay, Unit: time.Nanosecond}
	case name == ConfluentDecimal && hasFields(message, protoreflect.BytesKind, i64, i32):
		return Type{Kind: VariableDecimal}
	}
	return Type{}
}

// hasFields reports whether a message has single fields of exactly the wanted kinds. An integer counts as the narrowest
// signed kind that holds it.
func hasFields(message protoreflect.MessageDescriptor, wanted ...protoreflect.Kind) bool {
	var kinds []protoreflect.Kind
	for i := range message.Fields().Len() {
		switch field := message.Fields().Get(i); field.Kind() {
		case protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
			kinds = append(kinds, protoreflect.Int32Kind)
		case protoreflect.Sint64Kind, protoreflect.Sfixed64Kind, protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
			kinds = append(kinds, protoreflect.Int64Kind)
		default:
			kinds = append(kinds, field.Kind())
		}
		if message.Fields().Get(i).Cardinality() == protoreflect.Repeated {
			return false
		}
	}
	return slices.Equal(kinds, wanted)
}
