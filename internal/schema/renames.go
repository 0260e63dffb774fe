package schema

import (
	"slices"
	"strings"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/format"
)

// Spelling is a path under which a version of a schema has a field.
type Spelling struct {
	Path []string `json:"path"`
	// Tagged is Path with the name of a record before each field of it, if that record is one of several in a union.
	Tagged []string `json:"tagged,omitempty"`
	// Unset is the text of the value that a Protobuf reader gets if the field was not written, or "".
	Unset string `json:"unset,omitempty"`
	// Reused is true if the path differs from the one asked for, and another field has had it too.
	Reused bool `json:"reused,omitempty"`
	// Packed is true if the field is inside a google.protobuf.Any.
	Packed bool `json:"-"`
	// Foreign is true if the path leads through a record type that has never had the name asked for. That is another
	// type whose field is named like a former one, or the same type after a rename without an alias. In Protobuf, it is
	// true of every other name, because a rename cannot be told from a number that was reused.
	Foreign bool `json:"-"`
	// Rivals is true if the same version has another field that has also had the path asked for.
	Rivals bool `json:"-"`
	// Written is true if the version is the Writer.
	Written bool `json:"-"`
	// Newest is true if the version is the last of its subject.
	Newest bool `json:"-"`
}

// Spellings returns the paths that a field has in the versions of the Writer's subjects. Avro aliases and Protobuf
// numbers link its names. message is Decoded.Message. The errors are those of Fixed.Writer.
func (w *Writer) Spellings(message string, path []string) (spellings []Spelling, _ error) {
	if w.parsed == nil {
		return nil, nil
	}
	defer w.fixed.lock()()
	subjects := w.subjects
	if len(subjects) == 0 {
		subjects = []string{""}
	}
	for _, subject := range subjects {
		versions, own, err := w.versions(subject)
		if err != nil {
			return nil, err
		}
		var routes []route
		for i, version := range versions {
			routes = append(routes, route{version: i, fields: w.rootIn(version, message)})
		}
		for _, name := range path {
			routes = followName(routes, name)
		}
		for _, r := range routes {
			r.Written, r.Newest = r.version == own, r.version == len(versions)-1
			r.Rivals = slices.ContainsFunc(routes, func(other route) bool {
				return other.version == r.version && !slices.Equal(other.lineages, r.lineages)
			})
			spellings = append(spellings, r.Spelling)
		}
	}
	return spellings, nil
}

// fieldLister lists the fields of a type. A map has one, with the given name. It is nil for a type without fields.
type fieldLister func(name string) []namedField

type namedField struct {
	name, tag, unset string
	aliases          []string
	// owners has the name and the aliases of its Avro record, without namespaces, or else the Protobuf field's
	// own name.
	owners []string
	packed bool                     // as in Spelling
	number protoreflect.FieldNumber // 0 except in Protobuf
	fields fieldLister
}

// route is the beginning of a field's path in one version.
type route struct {
	Spelling
	version  int
	lineages []int // identifies the field at each step
	fields   fieldLister
}

// followName extends routes, which are sorted by version, by the fields that have ever had a name.
func followName(routes []route, name string) (next []route) {
	l := lineages{current: map[any]int{}, aliased: map[[2]string]bool{}}
	fields, found := make([][]namedField, len(routes)), make([][]int, len(routes))
	for i, r := range routes {
		if r.fields != nil {
			fields[i] = r.fields(name)
			found[i] = l.add(fields[i])
		}
	}
	holders := map[string][]int{}
	for _, use := range l.uses {
		if lineage := l.resolve(use.lineage); !slices.Contains(holders[use.name], lineage) {
			holders[use.name] = append(holders[use.name], lineage)
		}
	}
	owners := map[string]bool{} // the records that have had the name
	for _, field := range slices.Concat(fields...) {
		for _, owner := range field.owners {
			owners[owner] = owners[owner] || field.name == name || slices.Contains(field.aliases, name)
		}
	}
	isOther := func(lineage int) bool { return !slices.Contains(holders[name], lineage) }
	for i, from := range routes {
		for j, field := range fields[i] {
			lineage := l.resolve(found[i][j])
			if isOther(lineage) {
				continue
			}
			r := route{version: from.version, lineages: append(slices.Clip(from.lineages), lineage), fields: field.fields}
			r.Path, r.Tagged = append(slices.Clip(from.Path), field.name), slices.Clip(from.Tagged)
			if field.tag != "" {
				r.Tagged = append(r.Tagged, field.tag)
			}
			r.Tagged, r.Unset = append(r.Tagged, field.name), field.unset
			r.Reused = from.Reused || slices.ContainsFunc(holders[field.name], isOther)
			r.Packed = field.packed
			r.Foreign = from.Foreign ||
				len(field.owners) > 0 && !slices.ContainsFunc(field.owners, func(owner string) bool { return owners[owner] })
			next = append(next, r)
		}
	}
	return next
}

// lineages numbers the fields of one type through its versions, so that a renamed field keeps its number.
type lineages struct {
	current map[any]int        // by a field's latest name, or its Protobuf number
	aliased map[[2]string]bool // the pairs of name and alias that earlier versions have had
	merged  []int              // for each lineage, the one that it has turned out to be
	uses    []nameUse
}

type nameUse struct {
	name    string
	lineage int
}

func (l *lineages) resolve(lineage int) int {
	for l.merged[lineage] != lineage {
		lineage = l.merged[lineage]
	}
	return lineage
}

// add returns the lineages of the fields of the next version.
func (l *lineages) add(fields []namedField) (found []int) {
	for _, field := range fields {
		for _, alias := range field.aliases {
			l.rename(alias, field.name)
		}
	}
	for _, field := range fields {
		var key any = field.name
		if field.number != 0 {
			key = field.number
		}
		lineage, known := l.current[key]
		if !known {
			lineage = len(l.merged)
			l.current[key], l.merged = lineage, append(l.merged, lineage)
		}
		found, l.uses = append(found, lineage), append(l.uses, nameUse{field.name, lineage})
		for _, alias := range field.aliases {
			if !slices.ContainsFunc(fields, func(other namedField) bool { return other.name == alias }) {
				l.uses = append(l.uses, nameUse{alias, lineage})
			}
		}
	}
	return found
}

// rename follows an alias once. A later version may repeat it after another field has taken that name.
func (l *lineages) rename(alias, name string) {
	old, known := l.current[alias]
	if known && alias != name && !l.aliased[[2]string{name, alias}] {
		if own, exists := l.current[name]; exists {
			l.merged[l.resolve(own)] = l.resolve(old)
		}
		l.current[name] = old
		delete(l.current, alias)
	}
	l.aliased[[2]string{name, alias}] = true
}

// rootIn returns the fields of the Writer's values in a version of its schema.
func (w *Writer) rootIn(version *format.Schema, message string) fieldLister {
	if version.Kind() != format.Protobuf {
		types := newAvroTypes(version.Avro().Root())
		return types.fieldsOf(types.root, "")
	}
	named, _ := version.Protobuf().Types().FindDescriptorByName(protoreflect.FullName(message))
	if same, found := named.(protoreflect.MessageDescriptor); found {
		return fieldsOfMessage(same)
	}
	if w.parsed.Kind() != format.Protobuf {
		return nil
	}
	// A renamed message stays the same if it is the first of both files.
	own, _ := w.parsed.Protobuf().Message(nil)
	first, err := version.Protobuf().Message(nil)
	if err != nil || own == nil || string(own.FullName()) != message {
		return nil
	}
	if _, err := w.parsed.Protobuf().Types().FindDescriptorByName(first.FullName()); err == nil {
		return nil
	}
	return fieldsOfMessage(first)
}

func (t *avroTypes) fieldsOf(node *avro.SchemaNode, namespace string) fieldLister {
	return func(name string) (fields []namedField) {
		switch node := t.resolve(node, namespace); {
		case node.Items != nil:
			return t.fieldsOf(node.Items, namespace)(name)
		case node.Values != nil:
			return []namedField{{name: name, fields: t.fieldsOf(node.Values, namespace)}}
		case node.Branches != nil:
			return t.fieldsOfUnion(node.Branches, namespace, name)
		default:
			full, owners := fullName(node), append([]string{node.Name}, node.Aliases...)
			for i, owner := range owners {
				owners[i] = owner[strings.LastIndexByte(owner, '.')+1:]
			}
			for i := range node.Fields {
				field := &node.Fields[i]
				within := full[:max(strings.LastIndexByte(full, '.'), 0)]
				fields = append(fields, namedField{
					name: field.Name, aliases: field.Aliases, owners: owners, fields: t.fieldsOf(&field.Type, within),
				})
			}
			return fields
		}
	}
}

func (t *avroTypes) fieldsOfUnion(branches []avro.SchemaNode, namespace, name string) (fields []namedField) {
	records := 0
	for i := range branches {
		node, first := t.resolve(&branches[i], namespace), len(fields)
		fields = append(fields, t.fieldsOf(node, namespace)(name)...)
		if node.Type == "record" || node.Type == "error" {
			for records++; first < len(fields); first++ {
				fields[first].tag = fullName(node)
			}
		}
	}
	if records == 1 {
		for i := range fields {
			fields[i].tag = ""
		}
	}
	return fields
}

func fieldsOfMessage(message protoreflect.MessageDescriptor) fieldLister {
	if message == nil {
		return nil
	}
	return func(name string) (fields []namedField) {
		if message.FullName() == "google.protobuf.Any" {
			return []namedField{{name: name, packed: true, fields: fieldsOfMessage(message)}}
		}
		if message.IsMapEntry() {
			return []namedField{{name: name, fields: fieldsOfMessage(message.Fields().ByName("value").Message())}}
		}
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			fields = append(fields, namedField{
				name: string(field.Name()), number: field.Number(), unset: unsetText(field),
				owners: []string{string(field.Name())}, fields: fieldsOfMessage(field.Message()),
			})
		}
		return fields
	}
}

func unsetText(field protoreflect.FieldDescriptor) string {
	switch kind := field.Kind(); {
	case field.HasPresence() || field.Cardinality() == protoreflect.Repeated:
		return ""
	case kind == protoreflect.StringKind || kind == protoreflect.BytesKind:
		return ""
	case kind == protoreflect.EnumKind:
		return string(field.Enum().Values().Get(0).Name())
	}
	return field.Default().String()
}
