package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// keyLastPartitionID is the JSON key in the table metadata for the highest assigned partition field id.
const keyLastPartitionID = "last-partition-id"

// PartitionTerm describes a field of a new spec.
type PartitionTerm struct {
	Column    string // a path such as a.b
	Transform string
}

// Sources returns the fields that are not nested in a list or map, as the source of a partition field must be. Each has
// its dotted path as its Name.
func (s *Schema) Sources() []Field { return appendSources(nil, "", s.Fields) }

func appendSources(sources []Field, prefix string, fields []Field) []Field {
	for _, f := range fields {
		f.Name = prefix + f.Name
		sources = append(sources, f)
		if f.Type == Struct {
			sources = appendSources(sources, f.Name+".", f.Children)
		}
	}
	return sources
}

// Source returns the field of Schema.Sources with the given id. It also searches older schemas, so it finds dropped
// columns.
func (m *Metadata) Source(id int) (_ Field, found bool) {
	for _, schema := range slices.Backward(append(slices.Clip(m.Schemas), *m.Schema())) {
		for _, f := range schema.Sources() {
			if f.ID == id {
				return f, true
			}
		}
	}
	return Field{}, false
}

// Transforms returns the transforms of a spec's fields, or the reason why this package cannot write its manifests.
func (m *Metadata) Transforms(specID int) (transforms []Transform, _ error) {
	spec := m.Spec(specID)
	if spec == nil {
		return nil, fmt.Errorf("the table has no partition spec %d", specID)
	}
	for _, f := range spec.Fields {
		source, found := m.Source(f.SourceID)
		if !found {
			return nil, fmt.Errorf("the table has no column for its partition field %s: change its partitioning", f.Name)
		}
		transform, err := NewTransform(f.Transform, source.Type)
		if err != nil {
			return nil, fmt.Errorf("cannot partition by the table's column %s: %w: change its partitioning", source.Name, err)
		}
		transforms = append(transforms, transform)
	}
	return transforms, nil
}

// Writable reports whether this package can write manifests for a spec.
func (m *Metadata) Writable(specID int) bool {
	_, err := m.Transforms(specID)
	return err == nil
}

// newSpec builds a partition spec from terms, numbering its fields from lastID+1.
func newSpec(schema *Schema, terms []PartitionTerm, lastID int) (Spec, error) {
	spec, sources, used := Spec{Fields: []PartitionField{}}, schema.Sources(), map[PartitionTerm]bool{}
	for _, term := range terms {
		at := IndexOf(sources).ByName(term.Column)
		if at < 0 {
			return spec, fmt.Errorf("cannot partition by %s: the table has no such column", term.Column)
		}
		term.Column = sources[at].Name
		t, err := NewTransform(term.Transform, sources[at].Type)
		if err != nil {
			return spec, fmt.Errorf("cannot partition by %s: %w", term.Column, err)
		}
		kind := PartitionTerm{term.Column, t.name}
		if t.name == transformYear || t.name == transformMonth || t.name == transformHour {
			kind.Transform = transformDay // Iceberg allows only one time transform per column, so treat them all as day
		}
		if used[kind] {
			return spec, fmt.Errorf("cannot partition by %s twice in the same way: omit one", term.Column)
		}
		used[kind] = true
		name := strings.ReplaceAll(term.Column, ".", "_")
		if t.name != transformIdentity {
			name += "_" + t.name
		}
		taken := takenNames(schema, spec)
		if name == term.Column { // an identity partition field may share its source column's name
			taken = taken[len(schema.Fields):]
		}
		if unusedName(name, taken) != name {
			name = unusedName(name, takenNames(schema, spec))
		}
		lastID++
		spec.Fields = append(spec.Fields, PartitionField{sources[at].ID, lastID, name, term.Transform})
	}
	return spec, nil
}

func (m *Metadata) lastPartitionID() int {
	id := firstPartitionID - 1
	_ = json.Unmarshal(m.unknown[keyLastPartitionID], &id) // if the key is absent, the highest id in the specs is used
	for _, spec := range m.Specs {
		for _, f := range spec.Fields {
			id = max(id, f.FieldID)
		}
	}
	return id
}

// AddPartitioning commits a new default partition spec built from terms, unless the table is already partitioned.
// Existing files are not affected.
func AddPartitioning(ctx context.Context, catalog Catalog, terms []PartitionTerm) (*Table, error) {
	return Transact(ctx, catalog, func(t *Table) (*Commit, error) {
		if len(t.Spec(t.DefaultSpecID).Fields) > 0 {
			return nil, nil
		}
		spec, err := newSpec(t.Schema(), terms, t.lastPartitionID())
		for _, other := range t.Specs {
			spec.ID = max(spec.ID, other.ID+1)
		}
		return &Commit{
			Requirements: []Requirement{
				{Type: AssertUUID, UUID: t.UUID}, {Type: AssertSchema, SchemaID: new(t.CurrentSchemaID)},
				{Type: AssertSpec, SpecID: new(t.DefaultSpecID)},
			},
			Updates: []TableUpdate{{Action: AddSpec, Spec: &spec}, {Action: SetDefaultSpec, SpecID: new(lastAdded)}},
		}, err
	})
}

// applyToSpecs applies AddSpec, replaceSpec or SetDefaultSpec.
func (m *Metadata) applyToSpecs(u TableUpdate) (err error) {
	switch {
	case u.Action == AddSpec && u.Spec != nil:
		m.Specs, m.unknown = append(slices.Clip(m.Specs), *u.Spec), copyOf(m.unknown)
		m.unknown[keyLastPartitionID] = fmt.Append(nil, m.lastPartitionID())
		m.rawSpecs, err = json.Marshal(m.Specs)
	case u.Action == replaceSpec && u.Spec != nil && m.Spec(u.Spec.ID) != nil:
		m.Specs = slices.Clone(m.Specs)
		*m.Spec(u.Spec.ID) = *u.Spec
		m.rawSpecs, err = json.Marshal(m.Specs)
	case u.Action == SetDefaultSpec && u.SpecID != nil:
		m.DefaultSpecID = *u.SpecID
		if *u.SpecID == lastAdded {
			m.DefaultSpecID = m.Specs[len(m.Specs)-1].ID
		}
	default:
		return errUnknownUpdate
	}
	return err
}
