package schema

import (
	"slices"
	"strings"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/jsonschema"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

// Form is the kind of JSON value that a place in a schema takes.
type Form int

// The forms. FormAny stands for a choice of several.
const (
	FormAny Form = iota
	FormText
	FormInteger
	FormNumber
	FormBoolean
	FormInstant
	FormDate
	FormObject // with named fields
	FormMap
	FormList
)

// outline describes the values of a schema, as far as Avro, Protobuf and JSON Schema have that in common.
type outline struct {
	form   Form
	fields map[string]Field // a Protobuf field is listed under both of its names
	names  []string         // one for each field
	open   bool             // an object may have other fields too
	items  *outline         // of a list, a map or the other fields; nil if they can be anything
	bytes  bool             // a string in this place is Base64
	// branches has those of an Avro union besides null, if there are several.
	branches []*outline
	// parts has those of a JSON Schema's allOf, anyOf and oneOf.
	parts []*outline
	// limited is true if FormAny stands for an enum or for a list of types, and not for every value.
	limited bool
}

// Field is a field of a record, message or object.
type Field struct {
	*outline
	nullable bool
	// Required is true if the field can be neither null nor absent.
	Required bool
}

// Form returns the kind of value that the field takes, besides null.
func (f Field) Form() Form { return f.form }

func (o *outline) add(name string, field Field) {
	if o.fields == nil {
		o.fields = map[string]Field{}
	}
	o.fields[name], o.names = field, append(o.names, name)
}

// outlines has the outlines of the types that can refer to themselves.
type outlines map[any]*outline

func (seen outlines) ofAvro(types *avroTypes, node *avro.SchemaNode, namespace string) (_ *outline, nullable bool) {
	if node = types.resolve(node, namespace); seen[node] != nil {
		return seen[node], false
	}
	o := &outline{form: avroForm(node), bytes: node.Type == "bytes" || node.Type == "fixed"}
	switch node.Type {
	case "union":
		for i := range node.Branches {
			branch, isNull := seen.ofAvro(types, &node.Branches[i], namespace)
			if isNull {
				nullable = true
			} else {
				o.branches = append(o.branches, branch)
			}
		}
		if len(o.branches) == 1 {
			o = o.branches[0]
		}
	case "array":
		o.items, _ = seen.ofAvro(types, node.Items, namespace)
	case "map":
		o.items, _ = seen.ofAvro(types, node.Values, namespace)
	case "record", "error":
		seen[node] = o
		name := fullName(node)
		for i := range node.Fields {
			field := &node.Fields[i]
			inner, null := seen.ofAvro(types, &field.Type, name[:max(strings.LastIndexByte(name, '.'), 0)])
			o.add(field.Name, Field{inner, null, !null && !field.HasDefault})
		}
	}
	return o, nullable || node.Type == "null"
}

func avroForm(node *avro.SchemaNode) Form {
	switch node.LogicalType {
	case "decimal", "big-decimal":
		return FormNumber
	case "date":
		return FormDate
	case "timestamp-millis", "timestamp-micros", "timestamp-nanos":
		return FormInstant
	case "duration", "time-millis", "time-micros", "local-timestamp-millis", "local-timestamp-micros",
		"local-timestamp-nanos":
		return FormAny
	}
	return map[string]Form{
		"string": FormText, "enum": FormText, "bytes": FormText, "fixed": FormText, "int": FormInteger,
		"long": FormInteger, "float": FormNumber, "double": FormNumber, "boolean": FormBoolean, "record": FormObject,
		"error": FormObject, "map": FormMap, "array": FormList,
	}[node.Type]
}

func (seen outlines) ofMessage(message protoreflect.MessageDescriptor) *outline {
	switch name, wellKnown := strings.CutPrefix(string(message.FullName()), "google.protobuf."); {
	case seen[message] != nil:
		return seen[message]
	case !wellKnown:
	case name == "Timestamp":
		return &outline{form: FormInstant}
	case message.Fields().Len() == 1 && message.Fields().ByName("value") != nil: // a wrapper
		return seen.ofProtobufField(message.Fields().Get(0))
	default:
		return &outline{}
	}
	o := &outline{form: FormObject}
	seen[message] = o
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		var inner *outline
		switch {
		case field.IsMap():
			inner = &outline{form: FormMap, items: seen.ofProtobufField(field.MapValue())}
		case field.IsList():
			inner = &outline{form: FormList, items: seen.ofProtobufField(field)}
		default:
			inner = seen.ofProtobufField(field)
		}
		required := field.Cardinality() == protoreflect.Required
		o.add(field.TextName(), Field{inner, !required, required})
		o.fields[field.JSONName()] = o.fields[field.TextName()]
	}
	return o
}

func (seen outlines) ofProtobufField(field protoreflect.FieldDescriptor) *outline {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return seen.ofMessage(field.Message())
	case protoreflect.StringKind, protoreflect.BytesKind:
		return &outline{form: FormText, bytes: field.Kind() == protoreflect.BytesKind}
	case protoreflect.BoolKind:
		return &outline{form: FormBoolean}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return &outline{form: FormNumber}
	case protoreflect.EnumKind: // a name or a number
		return &outline{limited: true}
	default:
		return &outline{form: FormInteger}
	}
}

// ofJSON follows $ref, and a choice between null and one other schema. depth counts those steps, which may go round.
func (seen outlines) ofJSON(file *jsonschema.Schema, tree any, depth int) (_ *outline, nullable bool) {
	node, isObject := tree.(*jsontree.Object)
	if !isObject || depth > maxNesting {
		return &outline{}, true
	}
	if target := file.Target(node); target != nil {
		return seen.ofJSON(file, target, depth+1)
	}
	for _, keyword := range []string{"oneOf", "anyOf"} {
		choice, _ := node.Values[keyword].([]any)
		if at := slices.IndexFunc(choice, isJSONNull); at >= 0 && len(choice) == 2 {
			o, _ := seen.ofJSON(file, choice[1-at], depth+1)
			return o, true
		}
	}
	form, nullable := jsonForm(node)
	if seen[node] != nil {
		return seen[node], nullable
	}
	o := &outline{form: form, open: node.Values["additionalProperties"] != false || node.Has("patternProperties")}
	o.bytes = node.String("contentEncoding") == "base64" || node.String("connect.type") == "bytes"
	o.limited = node.Has("type") || node.Has("enum") || node.Has("const")
	seen[node] = o
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		parts, _ := node.Values[keyword].([]any)
		for _, part := range parts {
			inner, _ := seen.ofJSON(file, part, 0)
			o.parts = append(o.parts, inner)
		}
	}
	o.items, _ = seen.ofJSON(file, node.Values["items"], 0)
	if form == FormObject {
		o.items, _ = seen.ofJSON(file, node.Values["additionalProperties"], 0)
	}
	if properties, found := node.Values["properties"].(*jsontree.Object); found {
		required, _ := jsontree.Strings(node.Values["required"])
		for _, name := range properties.Keys {
			inner, null := seen.ofJSON(file, properties.Values[name], 0)
			o.add(name, Field{inner, null, !null && slices.Contains(required, name)})
		}
	}
	return o, nullable
}

func isJSONNull(tree any) bool {
	node, isObject := tree.(*jsontree.Object)
	return isObject && node.String("type") == "null"
}

func jsonForm(node *jsontree.Object) (_ Form, nullable bool) {
	types, _ := jsontree.Strings(node.Values["type"])
	if one := node.String("type"); one != "" {
		types = []string{one}
	}
	if len(types) == 0 && node.Has("properties") {
		return FormObject, true
	}
	if symbols, _ := node.Values["enum"].([]any); len(types) == 0 {
		return FormAny, symbols == nil || slices.Contains(symbols, nil)
	}
	nullable = slices.Contains(types, "null")
	if types = slices.DeleteFunc(types, func(name string) bool { return name == "null" }); len(types) != 1 {
		return FormAny, nullable
	}
	return map[string]Form{
		"string": FormText, "integer": FormInteger, "number": FormNumber, "boolean": FormBoolean, "object": FormObject,
		"array": FormList,
	}[types[0]], nullable
}
