package jsonschema

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema/jsontree"
)

// builder turns the keywords of one schema into a node. It accepts the keywords of every JSON Schema draft, regardless
// of the draft that the schema declares.
type builder struct {
	*parser
	*rules
	in      *resource
	source  *jsontree.Object
	node    *node
	summary []byte // the keywords recorded by note, which finish hashes into rules.digest
}

func (b *builder) finish() {
	n := b.node
	if n.hasUnevaluated() && n.parts == nil && b.condition == nil && b.contains == nil && b.dependencies.names == nil {
		// Without subschemas such as allOf or $ref, unevaluatedProperties and unevaluatedItems mean the same as
		// additionalProperties and items.
		b.additional, b.items = cmp.Or(b.additional, n.unevaluatedProperties), cmp.Or(b.items, n.unevaluatedItems)
		b.note("unevaluated", 2, b.additional, b.items)
		n.unevaluatedProperties, n.unevaluatedItems = nil, nil
	}
	if len(b.summary) > 0 {
		b.digest, b.weight = sha256.Sum256(b.summary), 1+len(b.summary)/bytesPerStep+len(b.children)+len(b.required)
	}
	if len(n.parts) == 0 && !n.hasUnevaluated() {
		n.rules = b.rules
	} else if b.weight > 0 || len(n.parts) == 0 {
		n.parts = slices.Insert(n.parts, 0, &node{rules: b.rules})
	}
}

func (b *builder) keyword(key string, value any) (err error) {
	n := b.node
	if key == "definitions" || key == "$defs" {
		_, err = b.parseMembers(value, false)
		return err
	} else if key != "$ref" && !b.in.modern && b.source.Has("$ref") {
		return nil
	}
	switch key {
	case "$ref", "$dynamicRef", "$recursiveRef":
		text, ok := value.(string)
		if !ok {
			return errors.New("must be a string")
		}
		link := new(node)
		b.refs, n.parts = append(b.refs, ref{text, b.source, b.in, link}), append(n.parts, link)
	case "allOf", "anyOf", "oneOf":
		list, err := b.parseList(value)
		if err != nil {
			return err
		} else if key == "allOf" {
			n.parts = append(n.parts, list...)
		} else if len(list) == 0 {
			n.parts = append(n.parts, b.no)
		} else {
			n.parts = append(n.parts, &node{alternatives: list, exclusive: key == "oneOf"})
		}
	case "unevaluatedProperties":
		n.unevaluatedProperties, err = b.parse(value, b.in)
	case "unevaluatedItems":
		n.unevaluatedItems, err = b.parse(value, b.in)
	default:
		return b.applicator(key, value)
	}
	return err
}

// applicator parses a keyword that has subschemas.
func (b *builder) applicator(key string, value any) (err error) {
	var target **node
	_, tuple := b.source.Values["items"].([]any)
	switch key {
	case "properties", "patternProperties", "dependencies", "dependentRequired", "dependentSchemas":
		return b.membersKeyword(key, value)
	case "prefixItems", "items", "additionalItems":
		if key == "prefixItems" || key == "items" && tuple {
			b.prefixItems, err = b.parseList(value)
			b.note(key, len(b.prefixItems), b.prefixItems...)
			return err
		} else if key == "additionalItems" && !tuple {
			return nil
		}
		target = &b.items
	case "additionalProperties":
		target = &b.additional
	case "propertyNames":
		target = &b.propertyNames
	case "contains":
		target = &b.contains
	case "not":
		target = &b.not
	case "if":
		target = &b.condition
	case "then":
		target = &b.then
	case "else":
		target = &b.otherwise
	default:
		return b.assertion(key, value)
	}
	*target, err = b.parse(value, b.in)
	b.note(key, 1, *target)
	return err
}

// note records a keyword for the digest by which schemas are compared, and appends its subschemas to b.children.
func (b *builder) note(key string, detail any, children ...*node) {
	b.summary, b.children = fmt.Appendf(b.summary, "%s %#v\n", key, detail), append(b.children, children...)
}

func (b *builder) membersKeyword(key string, value any) error {
	parsed, err := b.parseMembers(value, strings.HasPrefix(key, "depend"))
	if key == "properties" {
		b.properties = parsed
	}
	for _, name := range parsed.names {
		schema := parsed.schemas[name]
		b.note(key, name, schema)
		switch key {
		case "properties":
		case "patternProperties":
			b.patternProperties = append(b.patternProperties, patternProperty{newPattern(name), schema})
		default:
			b.dependencies.add(name, schema)
		}
	}
	return err
}

// add sets the schema for name. If name already has a schema, the two are combined as with allOf.
func (m *members) add(name string, schema *node) {
	if m.schemas == nil {
		m.schemas = map[string]*node{}
	}
	if earlier := m.schemas[name]; earlier != nil {
		schema = &node{parts: []*node{earlier, schema}}
	} else {
		m.names = append(m.names, name)
	}
	m.schemas[name] = schema
}

// parseMembers parses a JSON object whose values are schemas. If dependencies is true, a value may also be an array of
// property names, which is shorthand for {"required": names}.
func (b *builder) parseMembers(value any, dependencies bool) (parsed members, err error) {
	object, ok := value.(*jsontree.Object)
	if !ok {
		return parsed, errors.New("must be an object")
	}
	for _, name := range slices.Sorted(slices.Values(object.Keys)) {
		tree := object.Values[name]
		if names, ok := tree.([]any); ok && dependencies {
			tree = &jsontree.Object{Keys: []string{"required"}, Values: map[string]any{"required": names}}
		}
		if schema, err := b.parse(tree, b.in); err == nil {
			parsed.add(name, schema)
		} else if b.in.strict {
			return parsed, fmt.Errorf("%.100s: %w", name, err)
		}
	}
	return parsed, nil
}

func (b *builder) parseList(value any) (parsed []*node, err error) {
	list, ok := value.([]any)
	if !ok {
		return nil, errors.New("must be an array of schemas")
	}
	parsed = make([]*node, len(list))
	for i, tree := range list {
		if parsed[i], err = b.parse(tree, b.in); err != nil {
			return nil, fmt.Errorf("%d: %w", i, err)
		}
	}
	return parsed, nil
}

// assertion parses a keyword without subschemas, and ignores annotations and unknown keywords.
func (b *builder) assertion(key string, value any) error {
	var ok bool
	var want string
	switch key {
	case "type":
		ok, want = b.parseTypes(value), "one or more of "+strings.Join(typeNames(), ", ")
	case "const":
		ok = b.parseEnum([]any{value})
	case "enum":
		ok, want = b.parseEnum(value), "an array"
	case "required":
		b.required, ok = jsontree.Strings(value)
		slices.Sort(b.required)
		want = "an array of property names"
	case "uniqueItems":
		b.uniqueItems, ok = value.(bool)
		want = "true or false"
	case "pattern":
		if _, ok = value.(string); ok {
			b.pattern = newPattern(b.source.String(key))
		}
		want = "a string"
	case "multipleOf":
		if factor := exact(value); factor != nil && factor.Sign() > 0 {
			b.multipleOf, ok = factor, true
		}
		want = "a positive number"
	case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum":
		ok, want = b.parseBound(key, value), numberRange
	case "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties", "minContains", "maxContains":
		ok, want = b.parseCount(key, value), "a non-negative integer"
	default:
		return nil
	}
	if !ok {
		return fmt.Errorf("must be %s, not %.100s", want, jsontree.Print(value))
	}
	b.note(key, jsontree.Print(value))
	return nil
}

func (b *builder) parseTypes(value any) bool {
	names, ok := jsontree.Strings(value)
	if !ok {
		names = []string{b.source.String("type")}
	}
	var types typeSet
	for _, name := range names {
		i := slices.Index(typeNames(), name)
		if i < 0 {
			return false
		}
		types |= 1 << i
		if name == "number" {
			types |= integerType
		}
	}
	b.types = types
	return true
}

func (b *builder) parseEnum(value any) bool {
	values, ok := value.([]any)
	if ok {
		e := enum{values, map[string]bool{}}
		for _, value := range values {
			e.keys[keyOf(value)] = true
		}
		b.enums = append(b.enums, e)
	}
	return ok
}

func newLimit(key string, value any, of typeSet) limit {
	l := limit{text: key + " " + jsontree.Print(value), of: of, sign: -1, value: exact(value)}
	if strings.Contains(strings.ToLower(key), "max") {
		l.sign = 1
	}
	return l
}

func (b *builder) parseBound(key string, value any) bool {
	l := newLimit(key, value, numberType)
	l.exclusive = strings.HasPrefix(key, "exclusive")
	if l.value == nil {
		_, flag := value.(bool) // in draft 4, exclusiveMinimum and exclusiveMaximum are booleans
		return flag && l.exclusive
	}
	if b.source.Values["exclusiveM"+key[1:]] == true {
		l.text, l.exclusive = "exclusive "+l.text, true
	}
	b.limits = append(b.limits, l)
	return true
}

func (b *builder) parseCount(key string, value any) bool {
	of := map[string]typeSet{"Length": stringType, "Items": arrayType, "Properties": objectType}[key[len("min"):]]
	l := newLimit(key, value, of)
	if l.value == nil || !l.value.IsInt() || l.value.Sign() < 0 {
		return false
	}
	b.limits = append(b.limits, l)
	return true
}
