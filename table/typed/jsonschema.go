package typed

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/schema/jsonschema"
	"github.com/firnlog/firn/internal/schema/jsontree"
	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// maxJSONSteps and maxJSONDepth limit the work of translating a JSON Schema, which references can double at each level.
// Subschemas beyond the limits are treated as untyped JSON.
const maxJSONSteps, maxJSONDepth = 100_000, 64

// jsonCompiler translates a JSON Schema to a Connect schema. It only derives types. Values are not validated against
// the schema; one that does not match its type goes to the column "other".
type jsonCompiler struct {
	schema  *jsonschema.Schema
	parents []*jsontree.Object
	steps   int
}

func plain(kind columns.Type) *connect.Schema {
	return &connect.Schema{Plain: columns.Column{Type: kind}}
}

func isAny(s *connect.Schema) bool { return s.Plain.Type == columns.JSON }

// compile translates a JSON Schema to a Connect schema. A nil result means that the schema allows only null.
func (c *jsonCompiler) compile(value any) *connect.Schema {
	node, _ := value.(*jsontree.Object)
	c.steps++
	if node == nil || c.steps > maxJSONSteps || len(c.parents) > maxJSONDepth ||
		slices.Contains(c.parents, node) {
		return plain(columns.JSON)
	}
	c.parents = append(c.parents, node)
	defer func() { c.parents = c.parents[:len(c.parents)-1] }()
	var parts []*connect.Schema
	if target := c.schema.Target(node); target != nil {
		parts = append(parts, c.compile(target))
	}
	for _, part := range listIn(node, "allOf") {
		parts = append(parts, c.compile(part))
	}
	if branches := slices.Concat(listIn(node, "oneOf"), listIn(node, "anyOf")); len(branches) > 0 {
		parts = append(parts, c.union(branches))
	}
	return intersect(append(parts, c.own(node)))
}

// intersect returns the type of values that match all parts. If any part is a struct, that is a struct of all their
// fields, and otherwise the first part that is not untyped JSON. It returns nil if any part is nil.
func intersect(parts []*connect.Schema) *connect.Schema {
	all, places := plain(columns.JSON), map[string]int{}
	for _, part := range parts {
		if part == nil {
			return nil
		}
		fields := part.Fields
		if isAny(all) || all.Type != "struct" && part.Type == "struct" {
			all, part.Fields = part, nil
		}
		for _, field := range fields {
			if at, known := places[field.Field]; !known {
				places[field.Field], all.Fields = len(all.Fields), append(all.Fields, field)
			} else if isAny(all.Fields[at]) {
				all.Fields[at] = field
			}
		}
	}
	return all
}

func (c *jsonCompiler) union(branches []any) (only *connect.Schema) {
	c.steps += len(branches)
	for _, branch := range branches {
		switch s := c.compile(branch); {
		case s == nil:
		case only == nil:
			only = s
		case s.Plain.Type == "" || s.Plain.Type != only.Plain.Type:
			return plain(columns.JSON)
		}
	}
	return only
}

// own returns the type described by node's own keywords, ignoring $ref, allOf, oneOf and anyOf.
func (c *jsonCompiler) own(node *jsontree.Object) *connect.Schema {
	s := plain(columns.JSON)
	switch c.typeOf(node) {
	case "null":
		return nil
	case "boolean":
		s = plain(columns.Boolean)
	case "integer":
		s = plain(columns.Long)
	case "number":
		s = plain(columns.Double)
	case "string":
		s = jsonString(node)
	case "array":
		if node.Values["prefixItems"] == nil {
			return &connect.Schema{Type: "array", Items: c.element(node.Values["items"])}
		}
	case "object":
		s = c.object(node)
	}
	return withConnectType(s, node)
}

// typeOf returns the name of the single type that a schema allows, or "" if it cannot name one. It ignores null in a
// list of types or values, but returns "null" for "type": "null".
func (c *jsonCompiler) typeOf(node *jsontree.Object) string {
	if name := node.String("type"); name != "" {
		return name
	}
	types, values := map[string]bool{}, listIn(node, "enum")
	if constant, found := node.Values["const"]; found {
		values = []any{constant}
	}
	c.steps += len(listIn(node, "type")) + len(values)/datumCost
	for _, name := range listIn(node, "type") {
		text, _ := name.(string)
		types[text] = true
	}
	if len(types) == 0 {
		for _, value := range values {
			types[jsonTypeOf(value)] = true
		}
	}
	delete(types, "null")
	if types["number"] {
		delete(types, "integer")
	}
	switch {
	case len(types) == 1:
		return slices.Collect(maps.Keys(types))[0]
	case len(types) == 0 && node.Values["properties"] != nil:
		return "object"
	}
	return ""
}

func jsonString(node *jsontree.Object) *connect.Schema {
	switch node.String("format") {
	case "date-time":
		return plain(columns.Timestamp)
	case "date":
		return plain(columns.Date)
	}
	return &connect.Schema{Plain: columns.Column{Type: columns.String, Short: node.Values["enum"] != nil}}
}

func (c *jsonCompiler) element(value any) *connect.Schema {
	if s := c.compile(value); s != nil {
		return s
	}
	return plain(columns.JSON)
}

func (c *jsonCompiler) object(node *jsontree.Object) *connect.Schema {
	s, properties := &connect.Schema{Type: "struct"}, objectIn(node, "properties")
	for _, name := range properties.Keys {
		if field := c.compile(properties.Values[name]); field != nil {
			field.Default = jsonDefault(objectIn(properties, name))
			// Mark the field as required, so that connect.Field.MayBeSerial can recognize it.
			if field.Default != nil && objectIn(properties, name).String("type") == "integer" {
				field.Optional = []byte("false")
			}
			field.Field, s.Fields = name, append(s.Fields, field)
		}
	}
	switch values := objectIn(node, "additionalProperties"); {
	case len(s.Fields) > 0:
		return s
	case len(values.Keys) > 0:
		return &connect.Schema{Type: "map", Keys: plain(columns.String), Values: c.element(values)}
	}
	return plain(columns.JSON)
}

// withConnectType refines s with the annotations that Kafka Connect's JSON Schema converter writes: an exact type in
// "connect.type", and a logical type name in "title".
func withConnectType(s *connect.Schema, node *jsontree.Object) *connect.Schema {
	switch kind := node.String("connect.type"); kind {
	case "int8", "int16", "int32", "float32", "float64", "bytes":
		s = &connect.Schema{Type: kind}
	}
	name := node.String("title")
	parameters := connectParameters(objectIn(node, "connect.parameters").Values)
	if name == logical.VariableScaleDecimal || connect.LogicalType(name, parameters) != nil {
		return &connect.Schema{Type: "bytes", Name: name, Parameters: parameters}
	}
	return s
}

func listIn(node *jsontree.Object, name string) []any {
	list, _ := node.Values[name].([]any)
	return list
}

// objectIn returns the named member of node if it is an object, and an empty object otherwise.
func objectIn(node *jsontree.Object, name string) *jsontree.Object {
	if object, found := node.Values[name].(*jsontree.Object); found {
		return object
	}
	return &jsontree.Object{}
}

func jsonTypeOf(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case json.Number:
		if _, err := value.Int64(); err == nil {
			return "integer"
		}
		return "number"
	}
	return ""
}
