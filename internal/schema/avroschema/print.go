package avroschema

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

// printer formats a schema as Avro's Java library does, so that the text matches what other registries have stored.
type printer struct {
	named map[string]*node
	// Reports whether to print a named type's definition at its first use, instead of just its name.
	define  func(*node) bool
	sorted  bool
	bare    bool           // omit the attributes that do not affect decoding, such as docs, aliases and defaults
	valid   *compat.Budget // if not nil, invalid defaults and logical types are omitted; this budget limits the validation
	defined map[string]bool

	aliasKey string // if not empty, the attribute to print instead of "aliases"
}

// Print returns the schema as JSON text. Types defined in referenced schemas appear by name only. If normalize is true,
// aliases and custom attributes are sorted.
func (s *Schema) Print(normalize bool) string {
	return (&printer{named: s.named, sorted: normalize, define: func(n *node) bool { return !n.referenced }}).print(s.root)
}

// Resolved returns the schema with the types of its references inlined.
func (s *Schema) Resolved() string { return (&printer{named: s.named, define: always}).print(s.root) }

func always(*node) bool { return true }

// outline prints the parts of a named type's definition that affect decoding. Other named types appear only by name.
func outline(n *node) string {
	return (&printer{bare: true, sorted: true, define: func(other *node) bool { return other == n }}).print(n)
}

func (p *printer) print(n *node) string {
	p.defined = map[string]bool{}
	return jsontree.Print(p.tree(n, ""))
}

func (p *printer) tree(n *node, namespace string) any {
	if n.name != "" {
		return p.namedTree(n, namespace)
	}
	if n.kind == "union" {
		var branches []any
		for _, branch := range n.branches {
			branches = append(branches, p.tree(branch, namespace))
		}
		return branches
	}
	out := new(jsontree.Object)
	out.Set("type", n.kind)
	if n.element != nil {
		out.Set(elementKey(n.kind), p.tree(n.element, namespace))
	}
	p.typeAttributes(out, n)
	if len(out.Keys) == 1 {
		return n.kind
	}
	return out
}

func (p *printer) namedTree(n *node, enclosing string) any {
	if p.defined[n.name] || !p.define(n) {
		if name := relative(n.name, enclosing); name[0] != '.' || p.named[enclosing+name] != nil {
			return name
		}
		return n.name
	}
	p.defined[n.name] = true
	namespace, name := splitName(n.name)
	out := new(jsontree.Object)
	out.Set("type", n.source.Values["type"])
	out.Set("name", name)
	if namespace != enclosing {
		out.Set("namespace", namespace)
	}
	p.doc(out, n.source)
	switch n.kind {
	case "record":
		var fields []any
		for _, f := range n.fields {
			fields = append(fields, p.fieldTree(f, namespace))
		}
		out.Set("fields", fields)
	case "enum":
		out.Set("symbols", n.source.Values["symbols"])
		if n.hasDefaultSymbol() && !p.bare {
			out.Set("default", n.source.Values["default"])
		}
	default:
		out.Set("size", n.source.Values["size"])
	}
	p.typeAttributes(out, n)
	var aliases []string
	for _, alias := range n.aliases {
		aliases = append(aliases, relative(alias, namespace))
	}
	p.aliases(out, aliases)
	return out
}

// relative returns the shortest spelling of a full name inside a namespace.
func relative(full, enclosing string) string {
	namespace, name := splitName(full)
	if namespace == enclosing && !isPrimitive(name) {
		return name
	}
	return namespace + "." + name
}

func (p *printer) fieldTree(f field, namespace string) any {
	out := new(jsontree.Object)
	out.Set("name", f.name)
	out.Set("type", p.tree(f.typ, namespace))
	if p.bare {
		return out
	}
	p.doc(out, f.source)
	if value, ok := f.source.Values["default"]; ok && (p.valid == nil || fits(value, f.typ, p.valid)) {
		out.Set("default", p.value(value))
	}
	if order := f.order(); order == "descending" || order == "ignore" {
		out.Set("order", order)
	}
	p.aliases(out, f.aliases)
	p.attributes(out, f.source, func(key string) bool {
		if p.valid != nil && key == "logicalType" { // logicalType has no meaning on a field
			return false
		}
		return !slices.Contains([]string{"name", "type", "doc", "default", "order", "aliases"}, key)
	})
	return out
}

func (p *printer) typeAttributes(out *jsontree.Object, n *node) {
	p.attributes(out, n.source, func(key string) bool {
		switch key {
		case "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values":
			return false
		case "logicalType", "precision", "scale":
			return p.valid == nil || n.hasValidLogicalType()
		}
		return !p.bare && (key != "default" || n.kind != "enum")
	})
}

func (p *printer) attributes(out, source *jsontree.Object, keep func(key string) bool) {
	keys := source.Keys
	if p.sorted {
		keys = slices.Sorted(slices.Values(keys))
	}
	for _, key := range keys {
		if keep(key) {
			out.Set(key, p.value(source.Values[key]))
		}
	}
}

func (p *printer) value(tree any) any {
	if p.sorted {
		return jsontree.Sorted(tree)
	}
	return tree
}

func (p *printer) doc(out, source *jsontree.Object) {
	if doc, ok := source.Values["doc"].(string); ok && !p.bare {
		out.Set("doc", doc)
	}
}

func (p *printer) aliases(out *jsontree.Object, aliases []string) {
	if p.sorted {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	var list []any
	for _, alias := range aliases {
		list = append(list, alias)
	}
	if len(list) > 0 && !p.bare {
		out.Set(cmp.Or(p.aliasKey, "aliases"), list)
	}
}
