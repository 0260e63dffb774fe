package avroschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

// maxName limits the length in bytes of a name, including its namespace. The limit matters because every nested type
// repeats the namespace.
const maxName = 1024

// Schema is a parsed Avro schema.
type Schema struct {
	root  *node
	named map[string]*node
	codec *avro.Schema
	bare  bool // codec lacks the defaults and aliases
}

// node is one type in a parsed Avro schema.
type node struct {
	kind       string           // a primitive type, record, enum, fixed, array, map or union
	source     *jsontree.Object // the type's JSON definition; empty if the type is not written as an object
	name       string           // the full name of a record, enum or fixed
	aliases    []string         // full names
	referenced bool             // true if the type is defined in a referenced schema
	fields     []field
	symbols    []string
	size       int
	element    *node // the element type of an array or a map
	branches   []*node
}

type field struct {
	name    string
	aliases []string
	typ     *node
	source  *jsontree.Object
}

// parser parses the text of one schema, or of one of its references.
type parser struct {
	named      map[string]*node // the named types, including those of references that were parsed earlier
	strict     bool
	referenced bool
}

// Parse parses an Avro schema. references must be ordered with dependencies first. If strict is true, it also checks
// the syntax of names, aliases and sort orders, and the default symbols of enums. Field defaults and logical types are
// never rejected, because many schemas in use have invalid ones.
func Parse(text string, references []compat.Reference, strict bool) (s *Schema, err error) {
	s = &Schema{named: map[string]*node{}}
	for _, reference := range references {
		if _, err := (&parser{named: s.named, referenced: true}).parseText(reference.Text); err != nil {
			return nil, fmt.Errorf("reference %s: %w", reference.Name, err)
		}
	}
	if s.root, err = (&parser{named: s.named, strict: strict}).parseText(text); err != nil {
		return nil, err
	}
	if s.codec, err = s.newCodec(); err != nil {
		return nil, err
	}
	return s, nil
}

// FieldNames returns the names of the fields if the schema is a record.
func (s *Schema) FieldNames() (names []string) {
	for _, f := range s.root.fields {
		names = append(names, f.name)
	}
	return names
}

func (p *parser) parseText(text string) (*node, error) {
	plain, _ := compat.BlankComments(text) // Avro's Java library allows comments in .avsc files
	tree, err := jsontree.Parse(plain)
	if err != nil {
		return nil, err
	}
	return p.parse(tree, "")
}

func isPrimitive(name string) bool {
	return slices.Contains([]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}, name)
}

func qualify(name, namespace string) string {
	if !strings.Contains(name, ".") {
		name = namespace + "." + name
	}
	return strings.TrimLeft(name, ".")
}

func splitName(full string) (namespace, name string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(i, 0)], full[i+1:]
}

// elementKey returns the name of the attribute that holds the element type of an array or a map.
func elementKey(kind string) string {
	if kind == "map" {
		return "values"
	}
	return "items"
}

func (p *parser) parse(tree any, namespace string) (*node, error) {
	switch value := tree.(type) {
	case string:
		return p.lookUp(value, namespace, new(jsontree.Object))
	case []any:
		return p.parseUnion(value, namespace)
	case *jsontree.Object:
		switch kind := value.String("type"); kind {
		case "":
			return nil, errors.New(`a type that is written as an object needs a "type" that is a string`)
		case "record", "error", "enum", "fixed":
			return p.parseNamed(value, namespace)
		case "array", "map":
			if !value.Has(elementKey(kind)) {
				return nil, fmt.Errorf("the %s needs %q", kind, elementKey(kind))
			}
			element, err := p.parse(value.Values[elementKey(kind)], namespace)
			return &node{kind: kind, source: value, element: element}, err
		default:
			return p.lookUp(kind, namespace, value)
		}
	}
	return nil, fmt.Errorf("%.100s is not a type; use a name in quotes, an object or an array", jsontree.Print(tree))
}

func (p *parser) lookUp(name, namespace string, source *jsontree.Object) (*node, error) {
	if isPrimitive(name) {
		return &node{kind: name, source: source}, nil
	}
	for _, full := range []string{qualify(name, namespace), name} {
		if n := p.named[full]; n != nil {
			return n, nil
		}
	}
	return nil, fmt.Errorf("unknown type %.200q; define it before its first use, or add a reference to it", name)
}

func (p *parser) parseUnion(branches []any, namespace string) (*node, error) {
	union := &node{kind: "union", source: new(jsontree.Object)}
	seen := map[[2]string]bool{}
	for _, tree := range branches {
		branch, err := p.parse(tree, namespace)
		if err != nil {
			return nil, err
		}
		key := [2]string{branch.kind, branch.name}
		if branch.kind == "union" {
			return nil, errors.New("a union cannot directly contain another union")
		} else if seen[key] {
			return nil, fmt.Errorf("the union contains %s twice", branch)
		}
		seen[key] = true
		union.branches = append(union.branches, branch)
	}
	return union, nil
}

func (p *parser) parseNamed(source *jsontree.Object, namespace string) (*node, error) {
	if own, ok := source.Values["namespace"].(string); ok {
		namespace = own
	}
	n := &node{kind: source.String("type"), source: source, referenced: p.referenced}
	if n.name = qualify(source.String("name"), namespace); len(n.name) > maxName {
		return nil, fmt.Errorf("the name %.100q... has more than %d bytes", n.name, maxName)
	} else if isPrimitive(n.name) {
		return nil, fmt.Errorf("the name %q is reserved for a primitive type", n.name)
	}
	namespace, name := splitName(n.name)
	if err := p.checkName(n.kind, name); err != nil {
		return nil, err
	}
	aliases, err := p.aliases(source)
	if err != nil {
		return nil, err
	}
	for _, alias := range aliases {
		n.aliases = append(n.aliases, qualify(alias, namespace))
	}
	earlier := p.named[n.name]
	if earlier != nil && !earlier.referenced {
		return nil, fmt.Errorf("the type %s is defined twice; use only its name the second time", n.name)
	}
	p.named[n.name] = n
	switch n.kind {
	case "enum":
		err = p.parseSymbols(n)
	case "fixed":
		if n.size = integer(source, "size"); n.size < 0 {
			err = fmt.Errorf(`the fixed %s needs a "size" that is a non-negative integer`, n.name)
		}
	default:
		n.kind, err = "record", p.parseFields(n, namespace)
	}
	if err == nil && earlier != nil && outline(earlier) != outline(n) {
		err = fmt.Errorf("a reference defines the type %s differently; use one definition", n.name)
	}
	return n, err
}

// integer returns an attribute, or -1 if it is missing or not an integer.
func integer(source *jsontree.Object, key string) int {
	number, _ := source.Values[key].(json.Number)
	value, err := strconv.ParseInt(string(number), 10, 32)
	if err != nil {
		return -1
	}
	return int(value)
}

func (p *parser) parseSymbols(n *node) error {
	var ok bool
	if n.symbols, ok = jsontree.Strings(n.source.Values["symbols"]); !ok {
		return fmt.Errorf(`the enum %s needs "symbols", an array of strings`, n.name)
	}
	seen := map[string]bool{}
	for _, symbol := range n.symbols {
		if err := p.checkName("symbol", symbol); err != nil {
			return err
		} else if seen[symbol] {
			return fmt.Errorf("the enum %s has the symbol %s twice", n.name, symbol)
		}
		seen[symbol] = true
	}
	if symbol, ok := n.source.Values["default"].(string); ok && p.strict && !seen[symbol] {
		return fmt.Errorf("the default %.200q is not a symbol of the enum %s", symbol, n.name)
	}
	return nil
}

func (p *parser) parseFields(n *node, namespace string) error {
	list, ok := n.source.Values["fields"].([]any)
	if !ok {
		return fmt.Errorf(`the record %s needs "fields", an array`, n.name)
	}
	seen := map[string]bool{}
	for i, tree := range list {
		source, ok := tree.(*jsontree.Object)
		if !ok || !source.Has("type") {
			return fmt.Errorf(`field %d of the record %s must be an object with "name" and "type"`, i+1, n.name)
		}
		f := field{name: source.String("name"), source: source}
		err := p.checkName("field", f.name)
		if err != nil {
			return err
		} else if seen[f.name] {
			return fmt.Errorf("the record %s has the field %s twice", n.name, f.name)
		}
		seen[f.name] = true
		if p.strict && !slices.Contains([]string{"", "ascending", "descending", "ignore"}, f.order()) {
			return fmt.Errorf(`field %s: "order" must be ascending, descending or ignore`, f.name)
		}
		if f.aliases, err = p.aliases(source); err == nil {
			f.typ, err = p.parse(source.Values["type"], namespace)
		}
		if err != nil {
			return fmt.Errorf("field %s: %w", f.name, err)
		}
		n.fields = append(n.fields, f)
	}
	return nil
}

func (f field) order() string { return strings.ToLower(f.source.String("order")) }

func (p *parser) aliases(source *jsontree.Object) ([]string, error) {
	const maxAliases = 100 // limits memory, because each alias is qualified with the namespace
	aliases, ok := jsontree.Strings(source.Values["aliases"])
	tooLong := slices.ContainsFunc(aliases, func(alias string) bool { return len(alias) > maxName })
	if !ok && p.strict && source.Has("aliases") || len(aliases) > maxAliases || tooLong {
		return nil, fmt.Errorf(`"aliases" must be an array of at most %d names of up to %d bytes`, maxAliases, maxName)
	}
	return aliases, nil
}

func (p *parser) checkName(what, name string) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("each %s needs a name of 1 to %d bytes", what, maxName)
	}
	for i, c := range name {
		if p.strict && c != '_' && !unicode.IsLetter(c) && (i == 0 || !unicode.IsDigit(c)) {
			return fmt.Errorf("invalid %s name %q; use letters, digits and _, and do not start with a digit", what, name)
		}
	}
	return nil
}

// String returns the type's kind and name, for error messages.
func (n *node) String() string { return strings.TrimSpace(n.kind + " " + n.name) }
