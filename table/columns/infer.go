package columns

import "slices"

const (
	// maxLeaves limits the leaf columns inferred from JSON, which can have any number of distinct member names. Every
	// writer allocates buffers for each column.
	maxLeaves = 500
	// maxDeclaredLeaves limits a table's leaf columns for fields, including those from record schemas. The schema registry
	// accepts schemas with that many fields.
	maxDeclaredLeaves = 5000
	// maxNameBytes limits the name of a field that gets a column, because it is stored with every table version.
	maxNameBytes = 240
	// shortBytes is the length of the longest sampled string for which a column is still marked Short. It covers codes and
	// names, which repeat, but not ids.
	shortBytes = 16
	// usualPercent is the percentage of a field's sampled non-null values that must fit a type for the column to get it,
	// so that a few outliers do not change the type.
	usualPercent = 90
	// A JSON object is treated as a map, not a struct, if the sample has more than mapNames distinct member names for it,
	// and the average instance uses fewer than 1/mapSparseness of them.
	mapNames, mapSparseness = 32, 10
)

// Extend returns schema, which must derive from Typed, with columns added for the sample's new fields. Existing columns
// keep their name, type and order. New ones go first if the schema has no fields yet, and otherwise last. No new
// top-level column gets a name in reserved.
func (s *Sample) Extend(schema Schema, reserved ...string) Schema {
	fields := schema.Leaves() - Typed(Binary).Leaves()
	room := maxLeaves - fields - s.newLeaves
	extended := s.root.extend(schema, &room, withSystemNames(reserved))
	if fields == 0 {
		return slices.Concat(extended[len(schema):], schema)
	}
	return extended
}

// extend returns known with columns added for the object's sampled members. *room is the number of leaf columns that
// may still be inferred, and is decremented for each.
func (s *shape) extend(known Schema, room *int, reserved []string) Schema {
	schema := slices.Clone(known)
	for _, field := range s.names {
		if s.declaredOnly && s.members[field].declared == "" {
			continue
		}
		if i := known.indexOf(field); i >= 0 {
			schema[i] = s.members[field].grow(known[i], room)
		} else if column, typed := s.members[field].column(room); typed {
			column.Field = field
			schema = append(schema, column)
		}
	}
	giveNames(schema, reserved)
	return schema
}

// grow adds newly seen members to the structs within a column, and makes its declared leaves Mixed.
func (s *shape) grow(column Column, room *int) Column {
	column.Mixed = column.Mixed || s.converts()
	switch {
	case column.Type == Struct && (s.declared != "" || !s.isMap()):
		column.Children = s.extend(column.Children, room, nil)
	case column.Type == List && s.element != nil:
		column.Children = Schema{s.element.grow(column.Children[0], room)}
	}
	return column
}

// column infers an unnamed column from the sampled values. Unless the type was declared, typed is false if the leaf
// budget in *room is used up, or if only null, [] or {} were seen.
func (s *shape) column(room *int) (column Column, typed bool) {
	if s.declared == "" && (len(s.seen) == 0 || *room <= 0) {
		return column, false
	}
	column = s.columnType().column()
	column.Mixed = s.converts()
	switch column.Type {
	case Struct:
		column.Children = s.extend(nil, room, nil)
		return column, len(column.Children) > 0
	case List:
		element, typed := s.element.column(room)
		element.Name = elementName
		column.Children = Schema{element}
		return column, typed
	case String:
		column.Short = len(s.seen) > 0 && s.longest <= shortBytes
	}
	if s.declared == "" {
		*room--
	}
	return column, true
}

// columnType returns the column type for a shape, or "" if it cannot be inferred.
func (s *shape) columnType() Type {
	if s.declared != "" || len(s.seen) == 0 {
		return s.declared
	}
	return s.usualType()
}

func (s *shape) usualType() Type {
	total := 0
	for _, count := range s.seen {
		total += count
	}
	usual := func(count int) bool { return count*100 >= total*usualPercent }
	if s.seen[Double] > 0 && usual(s.seen[Double]+s.seen[Long]) {
		return Double
	}
	for kind, count := range s.seen {
		if usual(count) && (kind != Struct || !s.isMap()) {
			return kind
		}
	}
	if usual(s.seen[String] + s.seen[Timestamp]) {
		return String
	}
	return JSON
}

func (s *shape) isMap() bool {
	return len(s.names) > maxLeaves || len(s.names) > mapNames && s.named*mapSparseness < len(s.names)*s.seen[Struct]
}
