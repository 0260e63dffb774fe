package protoschema

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// optionLines prints the options of an element as option statements, set off by blank lines.
func (p *printer) optionLines(owner proto.Message) {
	p.gap = true
	for _, option := range p.options(owner) {
		p.line("option %s;", option)
	}
	p.gap = true
}

// optionList returns the options of an element in brackets.
func (p *printer) optionList(owner proto.Message) string {
	switch options := p.options(owner); len(options) {
	case 0:
		return ""
	case 1:
		return " [" + options[0] + "]"
	default:
		indent := "\n" + strings.Repeat("  ", p.depth)
		return " [" + indent + "  " + strings.Join(options, ","+indent+"  ") + indent + "]"
	}
}

// options returns the options of an element, interpreted or not, each as "name = value".
func (p *printer) options(owner proto.Message) []string {
	var options []string
	if field, ok := owner.(*fieldProto); ok {
		options = pseudoOptions(field)
	}
	element := owner.ProtoReflect()
	eachValue(element.Get(element.Descriptor().Fields().ByName("options")).Message(),
		func(field protoreflect.FieldDescriptor, value protoreflect.Value) {
			if field.IsExtension() {
				options = append(options, fmt.Sprintf("(%s) = %s", field.FullName(), literal(field, value)))
			} else if field.Name() != "uninterpreted_option" {
				options = append(options, fmt.Sprintf("%s = %s", field.Name(), literal(field, value)))
			} else if raw, ok := value.Message().Interface().(*rawOption); ok {
				options = append(options, optionName(raw)+" = "+optionValue(raw))
			}
		})
	for _, raw := range p.unknown[owner] {
		options = append(options, optionName(raw)+" = "+optionValue(raw))
	}
	return inOrder(p, options, func(option string) string {
		name, _, _ := strings.Cut(option, " = ")
		return name
	})
}

// pseudoOptions returns a field's default and json_name attributes, which use option syntax but are not stored as
// options.
func pseudoOptions(field *fieldProto) (options []string) {
	if value := field.GetDefaultValue(); field.DefaultValue != nil {
		switch field.GetType() {
		case descriptorpb.FieldDescriptorProto_TYPE_STRING:
			value = quote(value)
		case descriptorpb.FieldDescriptorProto_TYPE_BYTES: // already escaped
			value = `"` + value + `"`
		}
		options = append(options, "default = "+value)
	}
	if field.JsonName != nil && field.Extendee == nil && field.GetJsonName() != camelCase(field.GetName()) {
		options = append(options, "json_name = "+quote(field.GetJsonName()))
	}
	return options
}

// eachValue calls visit for each populated field of a message, in order of field number. For a list, it calls visit
// once per element.
func eachValue(message protoreflect.Message, visit func(protoreflect.FieldDescriptor, protoreflect.Value)) {
	var fields []protoreflect.FieldDescriptor
	for field := range message.Range {
		fields = append(fields, field)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	for _, field := range fields {
		value := message.Get(field)
		if !field.IsList() {
			visit(field, value)
			continue
		}
		for i := range value.List().Len() {
			visit(field, value.List().Get(i))
		}
	}
}

// literal formats a value in the Protobuf text format. It avoids package prototext, whose output is deliberately
// unstable.
func literal(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	var parts []string
	switch v := value.Interface().(type) {
	case protoreflect.Map:
		for key, element := range v.Range {
			parts = append(parts, fmt.Sprintf("{ key: %s, value: %s }",
				literal(field.MapKey(), key.Value()), literal(field.MapValue(), element)))
		}
		slices.Sort(parts)
		return "[" + strings.Join(parts, ", ") + "]"
	case protoreflect.Message:
		eachValue(v, func(field protoreflect.FieldDescriptor, value protoreflect.Value) {
			parts = append(parts, field.TextName()+": "+literal(field, value))
		})
		return braces(strings.Join(parts, ", "))
	case protoreflect.EnumNumber:
		if named := field.Enum().Values().ByNumber(v); named != nil {
			return string(named.Name())
		}
	case string:
		return quote(v)
	case []byte:
		return quote(string(v))
	case float32:
		return float(float64(v), 32)
	case float64:
		return float(v, 64)
	}
	return value.String()
}

func braces(content string) string { return strings.TrimSpace("{ "+content) + " }" }

func optionName(option *rawOption) string {
	parts := make([]string, len(option.Name))
	for i, part := range option.Name {
		parts[i] = part.GetNamePart()
		if part.GetIsExtension() {
			parts[i] = "(" + parts[i] + ")"
		}
	}
	return strings.Join(parts, ".")
}

func optionValue(option *rawOption) string {
	switch {
	case option.IdentifierValue != nil:
		return option.GetIdentifierValue()
	case option.PositiveIntValue != nil:
		return fmt.Sprint(option.GetPositiveIntValue())
	case option.NegativeIntValue != nil:
		return fmt.Sprint(option.GetNegativeIntValue())
	case option.DoubleValue != nil:
		return float(option.GetDoubleValue(), 64)
	case option.AggregateValue != nil:
		return braces(option.GetAggregateValue())
	}
	return quote(string(option.StringValue))
}

func float(value float64, bits int) string {
	text := strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(value, 'g', -1, bits), "+"))
	if !strings.ContainsAny(text, ".en") {
		text += ".0"
	}
	return text
}

// quote returns a string literal. Unlike strconv.Quote it does not depend on the version of Unicode.
func quote(text string) string {
	out, valid := []byte{'"'}, utf8.ValidString(text)
	for _, c := range []byte(text) {
		if i := strings.IndexByte("\"\\\n\r\t", c); i >= 0 {
			out = append(out, '\\', `"\nrt`[i])
		} else if c < ' ' || c >= utf8.RuneSelf && !valid {
			out = fmt.Appendf(out, `\%03o`, c)
		} else {
			out = append(out, c)
		}
	}
	return string(out) + `"`
}
