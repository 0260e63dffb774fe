package columns

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/tableoption"
)

// elementPath is appended to the path of a list to name its elements.
const elementPath = "[]"

// ParseTypes parses a comma-separated list of FIELD=TYPE pairs. A decimal's Type includes its precision and scale, as
// in decimal(12,2), so it is valid only for Sample.Declare.
func ParseTypes(list string) (map[string]Type, error) {
	names, err := tableoption.ParseTypes(list)
	types := map[string]Type{}
	for field, name := range names {
		types[field] = Type(name)
	}
	return types, err
}

// Declare fixes the type of the column that Extend creates for a field, regardless of the sampled values. Call it after
// SeeFields. field is a path such as a.b or items[].price; [] may be omitted between two names. Declare fails if the
// type conflicts with schema or with an earlier call. known reports whether the field occurs in schema or in the
// sample. The field's column, new or not, becomes Mixed.
func (s *Sample) Declare(schema Schema, field string, kind Type) (known bool, err error) {
	place, children := &s.root, schema
	place.declared = Struct
	for rest, depth := field, 0; rest != ""; depth++ {
		container := Struct
		if depth > 0 && (strings.HasPrefix(rest, elementPath) || place.columnType() == List) {
			container = List
		}
		if has := cmp.Or(place.declared, container); has != container {
			return false, fmt.Errorf("%s has the type %s, so it has no column %s", field[:len(field)-len(rest)], has, field)
		}
		if depth > maxDepth {
			return false, fmt.Errorf("%s is nested more than %d levels deep", field, maxDepth)
		}
		var at int // index of the child's column
		place.declared = container
		if container == List {
			place.element = cmp.Or(place.element, &shape{})
			place, rest = place.element, strings.TrimPrefix(rest, elementPath)
		} else {
			if depth > 0 {
				rest, place.declaredOnly = strings.TrimPrefix(rest, "."), place.isMap()
			}
			name := place.firstName(children, rest)
			place, rest, at = place.add(name), rest[len(name):], children.indexOf(name)
		}
		if known = at >= 0 && at < len(children); known {
			place.declared, children = children[at].declaredAs(kind), children[at].Children
		} else {
			children = nil
		}
	}
	if has := cmp.Or(place.declared, kind); has != kind {
		return false, fmt.Errorf("%s has the type %s, not %s", field, has, kind)
	}
	if place.declared == "" {
		s.newLeaves++
		if max(schema.Leaves()-Typed(Binary).Leaves(), 0)+s.newLeaves > maxLeaves {
			return false, fmt.Errorf("cannot add %s: a table can have at most %d field columns", field, maxLeaves)
		}
	}
	place.declared = kind
	return known || place.visited, nil
}

// declaredAs returns the column's type in the form of ParseTypes. A decimal that the table's owner has widened still
// has the type wanted.
func (c *Column) declaredAs(wanted Type) Type {
	if c.Type != Decimal {
		return c.Type
	}
	if w := wanted.column(); w.Type == Decimal && w.Scale == c.Scale && w.Precision <= c.Precision {
		return wanted
	}
	return Type(fmt.Sprintf("%s(%d,%d)", Decimal, c.Precision, c.Scale))
}

// column returns an unnamed column for a type in the form of ParseTypes.
func (t Type) column() Column {
	if precision, scale, isDecimal := tableoption.ParseDecimal(string(t)); isDecimal {
		return Column{Type: Decimal, Precision: precision, Scale: scale}
	}
	return Column{Type: t}
}

// converts reports whether the shape's column converts values of other types, because its own type was declared.
func (s *shape) converts() bool {
	return s.declared != "" && s.declared != Struct && s.declared != List && s.declared != JSON
}

// firstName returns the first member name of a field path. Since a name may itself contain dots, it prefers the longest
// prefix that is a sampled member or an existing column.
func (s *shape) firstName(children Schema, path string) (name string) {
	for end := len(path); end > 0; end = max(strings.LastIndex(name, "."), strings.LastIndex(name, elementPath)) {
		if name = path[:end]; s.members[name] != nil || children.indexOf(name) >= 0 {
			break
		}
	}
	return name
}

// indexOf returns the index of the first column for field, or −1 if there is none.
func (s Schema) indexOf(field string) int {
	for i := range s {
		if s[i].Field == field && s[i].Holds == "" {
			return i
		}
	}
	return -1
}
