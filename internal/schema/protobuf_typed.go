package schema

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/firnlog/firn/internal/schema/logical"
)

// typedProtobuf converts a message to JSON for Frame.Typed. The conversion stops at the first error.
type typedProtobuf struct {
	*protobufView
	parser    *protobufParser
	wellKnown protojson.MarshalOptions
	limit     int64
	json      []byte
	err       error
}

func (t *typedProtobuf) message(message protoreflect.Message, newest protoreflect.MessageDescriptor) {
	kind := message.Descriptor()
	switch {
	case kind.FullName().Parent() != "google.protobuf":
		if plan := t.planFor(kind, newest); !t.logicalValue(message, plan.logical) {
			t.members(message, plan)
		}
	case kind.ParentFile().Path() == "google/protobuf/wrappers.proto" && kind.Fields().Len() == 1:
		field := kind.Fields().Get(0)
		t.single(field, field, message.Get(field))
	default:
		var text []byte
		text, t.err = t.wellKnown.Marshal(message.Interface())
		if kind.Name() == "Duration" {
			text = appendMarked(nil, MarkDuration, bytes.Trim(text, `"`))
		}
		t.json = append(t.json, text...)
	}
}

// logicalValue converts a date, a time of day or a decimal. It returns false for other messages and invalid values.
func (t *typedProtobuf) logicalValue(message protoreflect.Message, as logical.Type) (converted bool) {
	field := func(index int) protoreflect.Value { return message.Get(message.Descriptor().Fields().Get(index)) }
	switch as.Kind {
	case logical.VariableDecimal:
		t.json, t.err = appendTypedDecimal(t.json, field(0).Bytes(), field(2).Int())
		return true
	case logical.Date, logical.TimeOfDay:
		count, valid := as.Count(func(index int) int64 { return field(index).Int() })
		if valid {
			t.json = logical.AppendTime(t.json, as.Kind, count, as.Unit)
		}
		return valid
	}
	return false
}

func (t *typedProtobuf) members(message protoreflect.Message, plan *protobufPlan) {
	t.json = append(t.json, '{')
	for i := 0; i < len(plan.members) && t.err == nil; i++ {
		member := &plan.members[i]
		from, written, newest := message, member.written, member.newest
		if member.retyped && message.Has(written) {
			if parsed := t.parseAgain(message, member); parsed != nil {
				from, written = parsed, newest
			} else {
				newest = written
			}
		}
		t.json = separate(t.json, i)
		if written != nil && from.Has(written) {
			t.json = append(t.json, member.set...)
			t.field(written, newest, from.Get(written))
		} else {
			t.json = append(t.json, member.unset...)
			t.unset(newest)
		}
	}
	t.json = append(t.json, '}')
}

// parseAgain returns a message of the newest type with one field of message, or nil if the types are incompatible.
func (t *typedProtobuf) parseAgain(message protoreflect.Message, member *protobufMember) protoreflect.Message {
	only := dynamicpb.NewMessage(message.Descriptor())
	only.Set(member.written, message.Get(member.written))
	data, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(only)
	if err != nil {
		return nil
	}
	t.parser.read.AllowPartial = true
	parsed, err := t.parser.parse(member.newest.ContainingMessage(), data)
	if err == errTooLarge {
		t.err = err
	}
	return parsed
}

// unset appends the value of a field that a message does not have.
func (t *typedProtobuf) unset(field protoreflect.FieldDescriptor) {
	switch {
	case field.IsList():
		t.json = append(t.json, "[]"...)
	case field.IsMap():
		t.json = append(t.json, "{}"...)
	case field.HasPresence() && !field.HasDefault():
		t.json = append(t.json, "null"...)
	default:
		t.single(field, field, field.Default())
	}
}

func (t *typedProtobuf) field(written, newest protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch {
	case newest.IsList() && !written.IsList(): // a message, because other fields have been parsed again
		t.json = append(t.json, '[')
		t.single(written, newest, value)
		t.json = append(t.json, ']')
	case written.IsList() && !newest.IsList():
		merged := dynamicpb.NewMessage(written.Message())
		for i := range value.List().Len() {
			proto.Merge(merged, value.List().Get(i).Message().Interface())
		}
		t.single(written, newest, protoreflect.ValueOfMessage(merged))
	case written.IsList():
		t.json = append(t.json, '[')
		for i := range value.List().Len() {
			t.json = separate(t.json, i)
			t.single(written, newest, value.List().Get(i))
		}
		t.json = append(t.json, ']')
	case written.IsMap():
		var keys []protoreflect.MapKey
		for key := range value.Map().Range {
			keys = append(keys, key)
		}
		slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
		t.json = append(t.json, '{')
		for i, key := range keys {
			t.json = append(appendText(separate(t.json, i), key.String()), ':')
			t.single(written.MapValue(), newest.MapValue(), value.Map().Get(key))
		}
		t.json = append(t.json, '}')
	default:
		t.single(written, newest, value)
	}
}

func (t *typedProtobuf) single(written, newest protoreflect.FieldDescriptor, value protoreflect.Value) {
	if t.err == nil && int64(len(t.json)) > t.limit {
		t.err = errTooLarge
	}
	if t.err != nil {
		return
	}
	switch plain := value.Interface().(type) {
	case protoreflect.Message:
		t.message(plain, newest.Message())
	case protoreflect.EnumNumber:
		t.json = appendText(t.json, enumName(written, newest, plain))
	case string:
		t.json = appendText(t.json, plain)
	case []byte:
		t.json = appendMarked(t.json, MarkBase64, base64.StdEncoding.EncodeToString(plain))
	case float32:
		t.json = appendTypedFloat(t.json, float64(plain), 32)
	case float64:
		t.json = appendTypedFloat(t.json, plain, 64)
	default: // an integer or a boolean
		t.json = fmt.Append(t.json, plain)
	}
}

// enumName returns the newest name of an enum's value. One without a name is text too, so that it is no type error.
func enumName(written, newest protoreflect.FieldDescriptor, number protoreflect.EnumNumber) string {
	for _, field := range [...]protoreflect.FieldDescriptor{newest, written} {
		if named := field.Enum().Values().ByNumber(number); named != nil {
			return string(named.Name())
		}
	}
	return strconv.Itoa(int(number))
}
