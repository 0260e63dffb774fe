package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

// maxURI limits the length of a URI. A long base URI would be copied for every $ref that is resolved against it.
const maxURI = 1024

type parser struct {
	nodes     map[*jsontree.Object]*node
	resources map[string]*resource // the documents, and the subschemas with their own $id, by URI
	named     map[string]*resource // the documents, by reference name; the main schema has the name ""
	refs      []ref
	yes, no   *node // the schemas true and false
}

// resource is a document, or a subschema with its own $id.
type resource struct {
	tree    any
	base    *url.URL
	parent  *resource
	anchors map[string]*node
	modern  bool // true for draft 2019-09 or later, in which sibling keywords of $ref are not ignored
	strict  bool
}

// ref is a $ref that awaits resolution. Parse makes its target the only element of node.parts.
type ref struct {
	text string
	from *jsontree.Object
	in   *resource
	node *node
}

// Parse parses a JSON Schema. If strict is false, it ignores invalid keywords and unresolvable $refs.
func Parse(text string, references []compat.Reference, strict bool) (*Schema, error) {
	p := parser{
		nodes: map[*jsontree.Object]*node{}, resources: map[string]*resource{}, named: map[string]*resource{},
		yes: &node{tree: true, rules: &rules{types: anyType}}, no: &node{tree: false, rules: &rules{weight: 1}},
	}
	for _, reference := range references {
		if _, err := p.parseDocument(reference.Name, reference.Text, false); err != nil {
			return nil, fmt.Errorf("reference %s: %w", reference.Name, err)
		}
	}
	s, err := p.parseDocument("", text, strict)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(p.refs); i++ { // resolving a $ref can append to p.refs
		r := p.refs[i]
		target, err := p.resolve(r)
		if err != nil && r.in.strict {
			return nil, fmt.Errorf("$ref %.200q: %w", r.text, err)
		}
		r.node.parts = []*node{cmp.Or(target, p.yes)}
		if target != nil {
			s.targets[r.from] = target.tree
		}
	}
	return s, nil
}

func (p *parser) parseDocument(name, text string, strict bool) (*Schema, error) {
	tree, err := jsontree.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	in := &resource{tree: tree, base: &url.URL{Path: "/"}, anchors: map[string]*node{}, strict: strict}
	if base, _, err := in.locate(name); err == nil {
		in.base = base
	}
	if object, ok := tree.(*jsontree.Object); ok {
		in.modern = strings.Contains(object.String("$schema"), "/draft/20")
	}
	p.resources[in.base.String()], p.named[name] = in, in
	root, err := p.parse(tree, in)
	return &Schema{tree: tree, root: root, targets: map[*jsontree.Object]any{}}, err
}

// locate resolves a URI against the base, and splits off its fragment.
func (r *resource) locate(uri string) (*url.URL, string, error) {
	path, fragment, _ := strings.Cut(uri, "#")
	if decoded, err := url.PathUnescape(fragment); err == nil {
		fragment = decoded
	}
	if path == "" {
		return r.base, fragment, nil
	}
	if len(path) <= maxURI {
		if location, err := r.base.Parse(path); err == nil && len(location.String()) <= maxURI {
			return location, fragment, nil
		}
	}
	return nil, fragment, fmt.Errorf("must be a URI of at most %d bytes", maxURI)
}

// identify registers the $id and the anchors of a schema, and returns the resource that it belongs to.
func (p *parser) identify(n *node, object *jsontree.Object, in *resource) *resource {
	base, fragment, err := in.locate(cmp.Or(object.String("$id"), object.String("id")))
	ignored := !in.modern && object.Has("$ref") && in.tree != any(object)
	if err == nil && base != in.base && !ignored {
		if in.tree != any(object) {
			in = &resource{tree: object, anchors: map[string]*node{}, modern: in.modern, strict: in.strict, parent: in}
		}
		in.base, p.resources[base.String()] = base, in
	}
	for _, anchor := range []string{fragment, object.String("$anchor"), object.String("$dynamicAnchor")} {
		if anchor != "" {
			in.anchors[anchor] = n
		}
	}
	return in
}

func (p *parser) parse(tree any, in *resource) (*node, error) {
	object, ok := tree.(*jsontree.Object)
	switch {
	case tree == true:
		return p.yes, nil
	case tree == false:
		return p.no, nil
	case !ok:
		return nil, errors.New("a schema must be an object, true or false")
	case p.nodes[object] != nil:
		return p.nodes[object], nil
	}
	n := &node{tree: object, hasDefault: object.Has("default")}
	p.nodes[object] = n
	b := builder{parser: p, in: p.identify(n, object, in), source: object, node: n, rules: &rules{types: anyType}}
	for _, key := range slices.Sorted(slices.Values(object.Keys)) {
		if err := b.keyword(key, object.Values[key]); err != nil && in.strict {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	b.finish()
	return n, nil
}

func (p *parser) resolve(r ref) (*node, error) {
	in := r.in
	location, fragment, err := in.locate(r.text)
	if name, _, _ := strings.Cut(r.text, "#"); name != "" {
		in = p.named[name]
		if err == nil {
			in = cmp.Or(p.resources[location.String()], in, p.named[strings.TrimPrefix(name, "./")])
		}
		// Treat a $ref to a metaschema as accepting every value.
		if in == nil && err == nil && location.Host == "json-schema.org" {
			return p.yes, nil
		} else if in == nil {
			return nil, errors.New("no reference has this name; register that schema and add it to the references, " +
				"since URLs and files are never opened")
		}
	}
	// Also search the enclosing resources: some generators put an $id on every subschema, but use "#" for the whole
	// document.
	for ; in != nil; in = in.parent {
		if tree := follow(in.tree, fragment); tree != nil {
			return p.parse(tree, in)
		} else if target := in.anchors[fragment]; target != nil {
			return target, nil
		}
	}
	return nil, errors.New("the schema has no such definition")
}

// follow returns the value at a JSON pointer, or nil.
func follow(tree any, pointer string) any {
	if pointer == "" {
		return tree
	} else if pointer[0] != '/' {
		return nil
	}
	for step := range strings.SplitSeq(pointer[1:], "/") {
		switch value := tree.(type) {
		case *jsontree.Object:
			tree = value.Values[strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i < 0 || i >= len(value) {
				return nil
			}
			tree = value[i]
		default:
			return nil
		}
	}
	return tree
}
