package iceberg

import (
	"encoding/json"
	"slices"
)

// Replace returns an uncommitted copy of the table in which primitive columns have the new types given by field id.
// Those columns keep their names and positions but get new ids; ids maps each old id to the new one. Write files for
// the returned table, and commit them with its schema as Change.Schema.
func (t *Table) Replace(types map[int]string) (_ *Table, ids map[int]int) {
	schema, lastID, ids := *t.Schema(), t.LastColumnID, map[int]int{}
	var replace func(fields []Field) []Field
	replace = func(fields []Field) []Field {
		fields = slices.Clone(fields)
		for i := range fields {
			f := &fields[i]
			f.Children = replace(f.Children)
			if types[f.ID] != "" {
				lastID++
				ids[f.ID] = lastID
				f.Type, f.ID = types[f.ID], lastID
			}
		}
		return fields
	}
	schema.ID, schema.Fields = t.nextSchemaID(), replace(schema.Fields)
	return t.withSchema(&schema), ids
}

func (m *Metadata) nextSchemaID() (id int) {
	for _, schema := range m.Schemas {
		id = max(id, schema.ID+1)
	}
	return id
}

// withSchema returns a copy of t, with its own Properties map, whose current schema is schema. If schema is nil, it
// returns t.
func (t *Table) withSchema(schema *Schema) *Table {
	if schema == nil {
		return t
	}
	next, m := *t, *t.Metadata
	m.Schemas, m.CurrentSchemaID = append(slices.Clip(m.Schemas), *schema), schema.ID
	m.LastColumnID, m.Properties = max(m.LastColumnID, highestID(schema.Fields)), copyOf(m.Properties)
	next.Metadata = &m
	return &next
}

// setSchema prepends to commit the updates that make schema the current schema. It does nothing if schema is nil.
func (t *Table) setSchema(commit *Commit, schema *Schema) {
	if schema == nil {
		return
	}
	commit.Requirements = append(commit.Requirements,
		Requirement{Type: AssertSchema, SchemaID: new(t.CurrentSchemaID)},
		Requirement{Type: AssertLastColumnID, LastColumnID: new(t.LastColumnID)})
	commit.Updates = append([]TableUpdate{
		{Action: AddSchema, Schema: schema, LastColumnID: max(t.LastColumnID, highestID(schema.Fields))},
		{Action: SetCurrentSchema, SchemaID: new(lastAdded)},
	}, commit.Updates...)
}

// RefersTo reports whether a partition spec, a sort order or the identifier fields refer to the column with the given
// id.
func (m *Metadata) RefersTo(id int) bool {
	var identifiers []int
	// Sort orders have source ids in the same JSON form as specs.
	var orders []Spec
	// Ignore errors: the identifier fields and the sort orders may be absent.
	_ = json.Unmarshal(m.Schema().unknown["identifier-field-ids"], &identifiers)
	_ = json.Unmarshal(m.unknown["sort-orders"], &orders)
	return slices.Contains(identifiers, id) || slices.ContainsFunc(slices.Concat(m.Specs, orders), func(s Spec) bool {
		return slices.ContainsFunc(s.Fields, func(f PartitionField) bool { return f.SourceID == id })
	})
}

// ByID returns a field at any depth, or nil.
func (s *Schema) ByID(id int) *Field { return fieldByID(s.Fields, id) }

func fieldByID(fields []Field, id int) *Field {
	for i := range fields {
		if f := &fields[i]; f.ID == id {
			return f
		} else if len(f.Children) > 0 {
			if found := fieldByID(f.Children, id); found != nil {
				return found
			}
		}
	}
	return nil
}
