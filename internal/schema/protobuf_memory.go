package schema

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// The measured memory cost in bytes of decoding Protobuf, including the JSON output: per message, per field, per list
// element and per byte of a value.
const messageMemory, fieldMemory, elementMemory, valueByteMemory = 500, 150, 100, 12

// protobufMeter estimates from encoded messages how much memory decoding them will take, and subtracts it from left.
type protobufMeter struct {
	left  int64
	types interface {
		protoregistry.ExtensionTypeResolver
		protoregistry.MessageTypeResolver
	}
}

// fits charges the memory for decoding a message, and reports whether the budget covers it. It stops at malformed data,
// where the decoder stops too.
func (m *protobufMeter) fits(message protoreflect.MessageDescriptor, data []byte, depth int) bool {
	// The depth limit is twice the decoder's, because fits also counts each map entry as a nesting level.
	for m.left -= messageMemory; len(data) > 0 && m.left >= 0 && depth <= 2*maxNesting; {
		number, encoding, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 {
			break
		}
		value := data[tagSize:]
		size := protowire.ConsumeFieldValue(number, encoding, value)
		if size < 0 {
			break
		}
		value, data = value[:size], value[size:]
		if encoding == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		m.left -= fieldMemory
		if field := m.field(message, number); field != nil && field.Message() != nil {
			m.fits(field.Message(), value, depth+1)
		} else {
			m.left -= valueByteMemory*int64(len(value)) + elementMemory*listElements(field, value)
		}
	}
	return m.left >= 0
}

// fitsContent is like fits, for the message inside a google.protobuf.Any. For other values it returns true.
func (m *protobufMeter) fitsContent(value protoreflect.Value) bool {
	message, ok := value.Interface().(protoreflect.Message)
	if !ok || message.Descriptor().FullName() != "google.protobuf.Any" {
		return true
	}
	fields := message.Descriptor().Fields()
	url, content := fields.ByNumber(1), fields.ByNumber(2)
	if url == nil || content == nil {
		return true
	}
	data, _ := message.Get(content).Interface().([]byte)
	inner, err := m.types.FindMessageByURL(message.Get(url).String())
	return err != nil || m.fits(inner.Descriptor(), data, 0)
}

func (m *protobufMeter) field(of protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if field := of.Fields().ByNumber(number); field != nil || !of.ExtensionRanges().Has(number) {
		return field
	}
	if extension, err := m.types.FindExtensionByNumber(of.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

// listElements returns the number of elements in the encoded, possibly packed, value of a repeated numeric field. It
// returns 0 for strings, bytes and fields that are not repeated.
func listElements(field protoreflect.FieldDescriptor, value []byte) (count int64) {
	if field == nil || !field.IsList() {
		return 0
	}
	switch field.Kind() {
	case protoreflect.StringKind, protoreflect.BytesKind:
		return 0
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return int64(len(value) / 4)
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return int64(len(value) / 8)
	}
	for _, b := range value {
		count += int64(1 - b>>7) // the last byte of a varint
	}
	return count
}
