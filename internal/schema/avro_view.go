package schema

import (
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/schema/avroschema"
	"github.com/firnlog/firn/internal/schema/logical"
)

// avroView resolves a writer's Avro schema against the newest one, by the rules of Avro's specification. Where these
// end in an error or drop a field, the value stays as it was written.
type avroView struct {
	mark  Mark // of every field's name
	plans plans[avroPair, avroPlan]
}

// avroPlace is a type in a schema, with its references resolved.
type avroPlace struct {
	*avro.SchemaNode
	types     *avroTypes
	namespace string
}

type avroPair struct{ written, newest avroPlace }

// avroPlan says how to read the values of one written type.
type avroPlan struct {
	written avroPlace
	as      string // the newest type, such as double for a promoted int
	logical logical.Type
	symbols []string           // what each symbol of an enum is read as
	parts   []func() *avroPlan // the branches of a union, or the items of an array or map
	members []avroMember       // a record's written fields, and then those with defaults
}

type avroMember struct {
	name    string
	former  []string
	label   []byte // the names as JSON
	plan    func() *avroPlan
	renamed bool
	added   bool   // the writer lacks the field
	value   []byte // the encoded default of an added field
}

func (t *avroTypes) rootPlace() avroPlace { return avroPlace{types: t}.at(t.root) }

// at returns the place of a type within p.
func (p avroPlace) at(node *avro.SchemaNode) avroPlace {
	if p.SchemaNode = p.types.resolve(node, p.namespace); isNamed(p.SchemaNode) {
		name := fullName(p.SchemaNode)
		p.namespace = name[:max(strings.LastIndexByte(name, '.'), 0)]
	}
	return p
}

func (p avroPlace) isRecord() bool { return p.Type == "record" || p.Type == "error" }

// likeness returns 0 if a reader's type cannot read a written type. Of a union's branches, the first with the highest
// likeness reads it.
func (p avroPlace) likeness(written avroPlace) int {
	const promoted, sameShortName, alias, same = 1, 2, 3, 4
	if p.Type != written.Type && !(p.isRecord() && written.isRecord()) {
		if slices.Contains(avroschema.ReadersOf(written.Type), p.Type) {
			return promoted
		}
		return 0
	}
	own, other := fullName(p.SchemaNode), fullName(written.SchemaNode)
	switch {
	case p.Size != written.Size:
		return 0
	case !isNamed(p.SchemaNode) || own == other:
		return same
	case slices.ContainsFunc(p.Aliases, func(name string) bool {
		return strings.TrimPrefix(name, ".") == other || p.namespace+"."+name == other
	}):
		return alias
	case own[strings.LastIndexByte(own, '.')+1:] == other[strings.LastIndexByte(other, '.')+1:]:
		return sameShortName
	}
	return 0
}

// readerOf returns the type that reads a written type other than a union: p, one of its branches, or else written.
func (p avroPlace) readerOf(written avroPlace) avroPlace {
	if p.likeness(written) > 0 {
		return p
	}
	reader, best := written, 0
	for i := range p.Branches {
		if branch := p.at(&p.Branches[i]); branch.likeness(written) > best {
			reader, best = branch, branch.likeness(written)
		}
	}
	return reader
}

func (v *avroView) planFor(written, newest avroPlace) func() *avroPlan {
	return v.plans.lazily(avroPair{written, newest}, v.plan)
}

func (v *avroView) plan(pair avroPair) *avroPlan {
	written := pair.written
	plan := &avroPlan{written: written}
	for i := range written.Branches {
		plan.parts = append(plan.parts, v.planFor(written.at(&written.Branches[i]), pair.newest))
	}
	if written.Type == "union" {
		return plan
	}
	newest := pair.newest.readerOf(written)
	plan.as, plan.logical = newest.Type, logicalType(newest)
	// A consumer would misread a value whose unit or scale has changed. Tables read it as it was meant.
	if own := logicalType(written); own.Kind != "" && plan.logical.Kind != "" {
		plan.logical = own
	} else if written.isRecord() {
		plan.logical = logical.Type{}
	}
	switch {
	case written.Type == "array":
		plan.parts = append(plan.parts, v.planFor(written.at(written.Items), newest.at(newest.Items)))
	case written.Type == "map":
		plan.parts = append(plan.parts, v.planFor(written.at(written.Values), newest.at(newest.Values)))
	case written.isRecord():
		plan.members = v.members(written, newest)
	}
	known := map[string]bool{}
	for _, symbol := range newest.Symbols {
		known[symbol] = true
	}
	for _, symbol := range written.Symbols {
		if newest.HasEnumDefault && !known[symbol] {
			symbol = newest.EnumDefault
		}
		plan.symbols = append(plan.symbols, symbol)
	}
	return plan
}

func logicalType(p avroPlace) logical.Type {
	if fullName(p.SchemaNode) == logical.VariableScaleDecimal && len(p.Fields) == 2 && p.Fields[0].Type.Type == "int" &&
		p.Fields[1].Type.Type == "bytes" {
		return logical.Type{Kind: logical.VariableDecimal}
	}
	return logical.OfAvro(p.SchemaNode)
}

func (v *avroView) members(written, newest avroPlace) (members []avroMember) {
	readers, taken := matchFields(written.Fields, newest.Fields), map[string]bool{}
	for i := range newest.Fields {
		taken[newest.Fields[i].Name] = true
	}
	read := make(map[*avro.SchemaField]bool, len(readers))
	for i, reader := range readers {
		field := &written.Fields[i]
		from, member := written.at(&field.Type), avroMember{name: field.Name, former: field.Aliases}
		if reader == nil {
			member.plan = v.planFor(from, from)
			if taken[field.Name] {
				member.name, member.former = "", nil // its name now belongs to another field
			}
		} else {
			read[reader], member.plan = true, v.planFor(from, newest.at(&reader.Type))
			member.name, member.former = reader.Name, slices.Concat(reader.Aliases, field.Aliases)
			member.renamed = reader.Name != field.Name
		}
		members = append(members, member)
	}
	for i := range newest.Fields {
		if field := &newest.Fields[i]; field.HasDefault && !read[field] {
			value, fits := newest.types.encodeDefault(field, newest.namespace)
			if to := newest.at(&field.Type); fits {
				members = append(members, avroMember{
					name: field.Name, former: field.Aliases, plan: v.planFor(to, to), added: true, value: value,
				})
			}
		}
	}
	v.label(members, taken)
	return members
}

// label sets the labels of members, without the former names that are taken or repeated.
func (v *avroView) label(members []avroMember, taken map[string]bool) {
	for _, member := range members {
		taken[member.name] = true
	}
	for i := range members {
		member := &members[i]
		member.former = slices.DeleteFunc(slices.Clone(member.former), func(name string) (was bool) {
			was, taken[name] = taken[name], true
			return was
		})
		if member.name != "" {
			member.label = appendName(nil, v.mark, member.name, member.former...)
		}
	}
}

// matchFields returns, for each written field, the newest field that reads it, or nil. An alias takes precedence over a
// name, because a new field may have the former name of another. That does not hold if the writer already has the
// renamed field.
func matchFields(written, newest []avro.SchemaField) []*avro.SchemaField {
	places, aliased := map[string]int{}, map[string]bool{}
	for i := range written {
		places[written[i].Name] = i
	}
	for i := range newest {
		for _, alias := range newest[i].Aliases {
			aliased[alias] = aliased[alias] || alias != newest[i].Name
		}
	}
	readers := make([]*avro.SchemaField, len(written))
	var byName []*avro.SchemaField
	for i := range newest {
		field := &newest[i]
		namesake, named := places[field.Name]
		alias := slices.IndexFunc(field.Aliases, func(alias string) bool {
			at, found := places[alias]
			return found && readers[at] == nil &&
				(!named || aliased[field.Name] && !slices.Contains(written[namesake].Aliases, alias))
		})
		if alias >= 0 {
			readers[places[field.Aliases[alias]]] = field
		} else if named {
			byName = append(byName, field)
		}
	}
	for _, field := range byName {
		if at := places[field.Name]; readers[at] == nil {
			readers[at] = field
		}
	}
	return readers
}

// asWritten implements Registry.AsWritten.
func (p *avroPlan) asWritten(path []string) bool {
	switch kind := p.written.Type; {
	case kind == "union" || kind == "array":
		return !slices.ContainsFunc(p.parts, func(part func() *avroPlan) bool { return !part().asWritten(path) })
	case kind == "map":
		return len(path) > 0 && p.parts[0]().asWritten(path[1:])
	case p.logical != logicalType(p.written), !slices.Equal(p.symbols, p.written.Symbols):
		return false
	case p.written.isRecord() && p.logical.Kind == "":
		return len(path) > 0 && p.fieldAsWritten(path)
	}
	return p.as == p.written.Type || p.as == "long"
}

func (p *avroPlan) fieldAsWritten(path []string) bool {
	for i := range p.written.Fields {
		if p.written.Fields[i].Name == path[0] && p.members[i].name != path[0] {
			return false
		}
	}
	for i := range p.members {
		switch member := &p.members[i]; {
		case slices.Contains(member.former, path[0]):
			return false
		case member.name != path[0]:
		case member.added:
			plan := member.plan()
			if plan.written.Type == "union" {
				plan = plan.parts[(&avroConversion{rest: member.value}).long()]()
			}
			return plan.written.Type == "null"
		default:
			return !member.renamed && member.plan().asWritten(path[1:])
		}
	}
	return true
}
