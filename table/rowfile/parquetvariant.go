package rowfile

import (
	"fmt"
	"slices"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/variant"

	"github.com/firnlog/firn/table/columns"
)

// variantColumn is the state shared by the nodes of one VARIANT column. Each group in the column stores its data either
// in the child "value", in the variant encoding, or in the child "typed_value", shredded into Parquet columns. An
// object may have fields in both.
//
// Decoding panics on corrupt data; see catchDamage.
type variantColumn struct {
	names variant.Metadata // the field names of the current value
}

// markVariant marks n, a group with the children "value" and "typed_value", as part of a VARIANT column, and does the
// same for the groups nested in typed_value.
func (n *node) markVariant(column *variantColumn) {
	n.variant, n.wrapper = column, false
	switch typed := n.child("typed_value"); {
	case typed == nil:
	case typed.wrapper: // a list
		typed.children[0].children[0].markVariant(column)
	default:
		for _, field := range typed.children {
			field.markVariant(column)
		}
	}
}

// appendVariant appends the current value of a VARIANT group as JSON. If the group has no value, it appends null and
// returns false.
func (n *node) appendVariant(dst []byte, row leaves) (_ []byte, present bool) {
	var err error
	if names := n.child("metadata"); names != nil {
		n.variant.names, err = variant.DecodeMetadata(names.take(row).ByteArray())
	}
	var rest variant.Value
	if value := n.child("value"); err == nil && value != nil && !value.skipIfAbsent(row) {
		rest, err = variant.Decode(n.variant.names, value.take(row).ByteArray())
		present = true
	}
	if err != nil {
		panic(err)
	}
	typed := n.child("typed_value")
	switch {
	case typed == nil || typed.skipIfAbsent(row):
		return appendVariantValue(dst, rest), present
	case present && (typed.write != nil || typed.wrapper || rest.Basic() != variant.BasicObject):
		panic("a variant has both a value and a typed value")
	case typed.write != nil || typed.wrapper:
		return typed.appendOne(dst, row), true
	}
	return typed.appendShreddedObject(dst, row, rest.ObjectValue()), true
}

// appendShreddedObject appends a JSON object that combines the fields shredded into n's columns with the unshredded
// fields in rest.
func (n *node) appendShreddedObject(dst []byte, row leaves, rest variant.Object) []byte {
	dst = append(dst, '{')
	for _, field := range n.children {
		if field.skipIfAbsent(row) {
			continue
		}
		if with, has := field.appendVariant(append(dst, field.label...), row); has {
			with = append(with, ',')
			dst = with
		}
	}
	for _, field := range rest.Fields {
		if n.child(field.Name) == nil {
			dst = appendVariantField(dst, field)
		}
	}
	return columns.CloseList(dst, '}')
}

func appendVariantField(dst []byte, field variant.Field) []byte {
	return append(appendVariantValue(append(columns.AppendString(dst, []byte(field.Name)), ':'), field.Value), ',')
}

func appendVariantValue(dst []byte, v variant.Value) []byte {
	switch v.Basic() {
	case variant.BasicObject:
		dst = append(dst, '{')
		for _, field := range v.ObjectValue().Fields {
			dst = appendVariantField(dst, field)
		}
		return columns.CloseList(dst, '}')
	case variant.BasicArray:
		dst = append(dst, '[')
		for _, element := range v.ArrayValue().Elements {
			dst = append(appendVariantValue(dst, element), ',')
		}
		return columns.CloseList(dst, ']')
	}
	return appendVariantScalar(dst, v)
}

// appendVariantScalar appends a primitive variant value as JSON, in the same format as a Parquet column of that type.
func appendVariantScalar(dst []byte, v variant.Value) []byte {
	number := parquet.Int64Value(v.Int())
	switch v.Type() {
	case variant.PrimitiveNull:
		return append(dst, "null"...)
	case variant.PrimitiveTrue, variant.PrimitiveFalse:
		return appendPhysical(dst, parquet.BooleanValue(v.BoolValue()))
	case variant.PrimitiveInt8, variant.PrimitiveInt16, variant.PrimitiveInt32, variant.PrimitiveInt64:
		return appendPhysical(dst, number)
	case variant.PrimitiveFloat:
		return appendFloat(dst, v.FloatValue(), 32)
	case variant.PrimitiveDouble:
		return appendFloat(dst, v.FloatValue(), 64)
	case variant.PrimitiveDecimal4, variant.PrimitiveDecimal8:
		return decimals(int(v.Scale())).write(dst, number)
	case variant.PrimitiveDecimal16:
		digits := v.Decimal16Value()
		slices.Reverse(digits[:]) // to big-endian
		return decimals(int(v.Scale())).write(dst, parquet.ByteArrayValue(digits[:]))
	case variant.PrimitiveString:
		return columns.AppendString(dst, []byte(v.Str()))
	case variant.PrimitiveBinary:
		return appendPhysical(dst, parquet.ByteArrayValue(v.Bytes()))
	case variant.PrimitiveUUID:
		id := v.UUIDValue()
		return appendUUID(dst, parquet.ByteArrayValue(id[:]))
	case variant.PrimitiveDate:
		return appendMoment(dst, time.Unix(v.Int()*secondsPerDay, 0), time.DateOnly)
	case variant.PrimitiveTime:
		return appendMoment(dst, time.UnixMicro(v.Int()), timeOfDay)
	case variant.PrimitiveTimestamp:
		return appendMoment(dst, time.UnixMicro(v.Int()), time.RFC3339Nano)
	case variant.PrimitiveTimestampNTZ:
		return appendMoment(dst, time.UnixMicro(v.Int()), localTime)
	case variant.PrimitiveTimestampNanos:
		return appendMoment(dst, time.Unix(0, v.Int()), time.RFC3339Nano)
	case variant.PrimitiveTimestampNTZNanos:
		return appendMoment(dst, time.Unix(0, v.Int()), localTime)
	}
	panic(fmt.Sprintf("a variant has the unknown type %d", v.Type()))
}
