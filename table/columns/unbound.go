package columns

import (
	"slices"
	"strings"
)

// Bind returns a copy of the schema in which Unbound columns are assigned to the matching fields. A field without an
// exact match takes an Unbound column whose name differs only in case or punctuation: ORDER_ID or order-id takes
// order_id.
func (s Schema) Bind(fields Schema) Schema {
	bound, places := slices.Clone(s), s.match(fields)
	for i, at := range places {
		if at >= 0 {
			bound[at].bindTo(&fields[i])
		}
	}
	for i := range fields {
		if field := &fields[i]; places[i] < 0 && bound.indexOf(field.Field) < 0 {
			if at := slices.IndexFunc(bound, func(c Column) bool { return c.Unbound && c.IsNamed(field.Field) }); at >= 0 {
				bound[at].Field = field.Field
				bound[at].bindTo(field)
			}
		}
	}
	return bound
}

// IsNamed reports whether the column's name equals field, or a column name derived from it, ignoring case.
func (c *Column) IsNamed(field string) bool {
	return strings.EqualFold(c.Name, field) || strings.EqualFold(c.Name, withoutPunctuation(field)) ||
		strings.EqualFold(c.Name, portable(field)) || strings.EqualFold(c.Name, portableASCII(field))
}

func (c *Column) bindTo(field *Column) {
	c.Unbound = false
	switch {
	case c.Type != field.Type || len(c.Children) == 0 || len(field.Children) == 0:
	case c.Type == Struct:
		c.Children = c.Children.Bind(field.Children)
	default:
		c.Children = slices.Clone(c.Children)
		c.Children[len(c.Children)-1].bindTo(&field.Children[len(field.Children)-1])
	}
}

// Outline returns the names and nesting of the sampled fields, without their scalar types, as input for Schema.Bind. It
// includes fields that were always null.
func (s *Sample) Outline() Schema { return s.root.outline().Children }

func (s *shape) outline() Column {
	if s.element != nil && s.seen[List] >= s.seen[Struct] {
		return ListOf(s.element.outline())
	}
	column := Column{Type: Struct}
	for _, name := range s.names {
		member := s.members[name].outline()
		member.Field = name
		column.Children = append(column.Children, member)
	}
	return column
}
