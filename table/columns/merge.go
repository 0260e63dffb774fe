package columns

import "slices"

// Merge returns s, which must derive from Typed, with columns added for the fields of a record's schema. The entries of
// fields have a Field and no Name. Existing columns keep their name and order, and their type unless widen is set: then
// an int may become a long, a float a double, and a decimal wider. Like Extend, it limits the number and depth of the
// columns.
func (s Schema) Merge(fields Schema, widen bool, reserved ...string) Schema {
	known := s.Leaves() - Typed(Binary).Leaves()
	m := merger{room: maxDeclaredLeaves - known, depth: maxDeclaredDepth, widen: widen}
	// Flatten deep fields to JSON, or the first ones would use up the column limit.
	if fields.Leaves() > maxDeclaredLeaves {
		m.depth = maxDepth
	}
	merged := m.members(s, fields, 0, withSystemNames(reserved))
	if known == 0 {
		return slices.Concat(merged[len(s):], s)
	}
	return merged
}

type merger struct {
	room  int // number of leaves that may still be added
	depth int // containers at this depth become JSON text
	widen bool
}

func (m *merger) members(known, fields Schema, depth int, reserved []string) Schema {
	schema, used := slices.Clone(known), namesIn(known, nil)
	for i, at := range known.match(fields) {
		if field := fields[i]; at >= 0 {
			closest := known.closest(at, &field)
			schema[closest] = m.grow(schema[closest], field, depth)
			used.identify(&schema[at], &field, &known[at])
			schema[at].Origins = fields.neededOrigins(i, known[at].Origins)
			schema[at].BytesOrText = schema[at].BytesOrText || field.BytesOrText
		} else if len(field.Field) <= maxNameBytes && m.admit(&field, depth) {
			field.Field = schema.unusedField(field.Field)
			used.identify(&field, &fields[i], nil)
			field.Origins, field.history = fields.neededOrigins(i, nil), fieldHistory{}
			schema = append(schema, field)
		}
	}
	giveNames(schema, reserved)
	return schema
}

func (m *merger) grow(column, field Column, depth int) Column {
	switch {
	case column.Type == Int && field.Type == Long, column.Type == Float && field.Type == Double:
		if m.widen {
			column.Type = field.Type
		}
	case column.Type != field.Type:
	case column.Type == Decimal && m.widen: // raise only the precision: Iceberg cannot change a decimal's scale
		column.Precision = min(max(column.Precision, field.Precision-field.Scale+column.Scale), MaxPrecision)
	case column.Type == Struct:
		column.Children = m.members(column.Children, field.Children, depth+1, nil)
	case column.Type == List || column.Type == Map:
		last := len(column.Children) - 1
		column.Children = slices.Clone(column.Children)
		column.Children[last] = m.grow(column.Children[last], field.Children[last], depth+1)
	}
	return column
}

// admit trims a new column to the limits: containers that are nested too deeply become JSON, and leaves beyond m.room
// are dropped. It returns false if no leaf remains.
func (m *merger) admit(column *Column, depth int) bool {
	if depth >= m.depth && len(column.Children) > 0 {
		column.Type, column.Children = JSON, nil
	}
	switch column.Type {
	case Struct:
		column.Children = m.members(nil, column.Children, depth+1, nil)
		return len(column.Children) > 0
	case List, Map:
		last := len(column.Children) - 1
		// A map's key takes one more leaf.
		column.Children, m.room = slices.Clone(column.Children), m.room-last
		return m.admit(&column.Children[last], depth+1)
	}
	m.room--
	return m.room >= 0
}
