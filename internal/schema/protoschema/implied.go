package protoschema

import (
	"slices"
	"strings"
	"unicode"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// arrange moves the messages that the parser generates for maps and groups after the explicitly declared ones, so that
// a message index selects the same message in the text and in the descriptor. It records the number of declared
// messages per scope in s.declared, and interprets explicit map_entry options.
func (s *Schema) arrange(file *fileProto) {
	s.declared[""] = declaredFirst(file.MessageType, file.Extension)
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, element proto.Message) error {
		if message, ok := element.(*messageProto); ok {
			s.declared[name] = declaredFirst(message.NestedType, slices.Concat(message.Field, message.Extension))
			for _, nested := range message.NestedType {
				markMapEntry(nested)
			}
		}
		return nil
	})
}

func declaredFirst(messages []*messageProto, fields []*fieldProto) int {
	groups := groupNames(fields)
	var declared, implied []*messageProto
	for _, message := range messages {
		if message.GetOptions().GetMapEntry() || groups[message.GetName()] {
			implied = append(implied, message)
		} else {
			declared = append(declared, message)
		}
	}
	copy(messages, slices.Concat(declared, implied))
	return len(declared)
}

func groupNames(fields []*fieldProto) map[string]bool {
	names := map[string]bool{}
	for _, field := range fields {
		if isGroup(field) {
			names[shortTypeName(field)] = true
		}
	}
	return names
}

func isGroup(field *fieldProto) bool {
	return field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}

func isRepeated(field *fieldProto) bool {
	return field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED
}

func shortTypeName(field *fieldProto) string {
	return string(protoreflect.FullName(field.GetTypeName()).Name())
}

// camelCase returns the default JSON name of a field.
func camelCase(name string) string {
	var out strings.Builder
	upper := false
	for _, c := range name {
		if upper {
			c = unicode.ToUpper(c)
		}
		if upper = c == '_'; !upper {
			out.WriteRune(c)
		}
	}
	return out.String()
}

// mayBeMap reports whether a field has the form of a map field: it is repeated, is not an extension, and has the type
// name that protoc generates, such as FooBarEntry for the field foo_bar.
func mayBeMap(field *fieldProto) bool {
	return isRepeated(field) && field.Extendee == nil && shortTypeName(field) == camelCase("_"+field.GetName())+"Entry"
}

// markMapEntry marks message as a map entry if it declares "option map_entry = true" and consists of a valid key field
// and value field.
func markMapEntry(message *messageProto) {
	explicit := slices.ContainsFunc(message.GetOptions().GetUninterpretedOption(), func(option *rawOption) bool {
		return optionName(option) == "map_entry" && option.GetIdentifierValue() == "true"
	})
	if !explicit || len(message.Field) != 2 || len(message.NestedType)+len(message.EnumType)+len(message.Extension) > 0 {
		return
	}
	for i, field := range message.Field {
		if int(field.GetNumber()) != i+1 || isRepeated(field) {
			return
		}
	}
	// Reject invalid key types. A message or enum type is not resolved yet, and so reads as the default, double.
	switch protoreflect.Kind(message.Field[0].GetType()) {
	case protoreflect.DoubleKind, protoreflect.FloatKind, protoreflect.BytesKind:
		return
	}
	message.Options.MapEntry, message.OneofDecl = proto.Bool(true), nil
	for _, field := range message.Field {
		field.OneofIndex, field.Proto3Optional = nil, nil
	}
}
