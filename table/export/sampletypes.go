package export

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// maxSampledTypes limits the distinct record schemas collected from one sample. If values of further schemas do not fit
// their columns, Export.repair handles them later.
const maxSampledTypes = 1000

// sampledTypes collects the schemas that the sampled records were written with. Only these may change a column's type;
// a schema version that no record uses must not.
type sampledTypes struct {
	types   []declaredType
	lastKey []byte
}

// declaredType is a record's schema. Only one of its fields is set.
type declaredType struct {
	json *columns.Column
	tree *columns.SourceType
}

func (s *sampledTypes) seeType(record *columns.Record) {
	t := declaredType{json: record.Declared}
	if record.Tree != nil {
		t = declaredType{tree: record.Tree.Data[0].Type}
	}
	if record.Value != nil && t != (declaredType{}) && len(s.types) < maxSampledTypes && !slices.Contains(s.types, t) {
		s.types = append(s.types, t)
	}
	if record.Key != nil {
		s.lastKey = append(s.lastKey[:0], record.Key...)
	}
}

// versions returns the fields of each schema.
func (s *sampledTypes) versions(p *Plan) (versions []columns.Schema) {
	l, timesAsText := p.Layout, p.timesAsText()
	if l.Schema == SchemaInfer {
		return nil
	}
	for _, t := range s.types {
		var fields columns.Schema
		if t.tree != nil {
			fields = t.tree.Fields()
		} else {
			fields = t.json.Children
		}
		if timesAsText {
			fields = fields.TimesAsText()
		}
		versions = append(versions, l.withoutExcluded(fields))
	}
	return versions
}

// isKey reports whether the field of the top-level column with the given id is also a field of the sampled record key.
func (s *sampledTypes) isKey(schema columns.Schema, id int) bool {
	var key map[string]json.RawMessage
	_ = json.Unmarshal(s.lastKey, &key) // a key that is not a JSON object has no fields
	return slices.ContainsFunc(schema, func(c columns.Column) bool { return c.ID == id && key[c.Field] != nil })
}

// rejected converts the sampled records, and returns the types needed for the values that the plan's columns reject.
func (e *Export) rejected(ctx context.Context, plan *Plan, glances []glance) (columns.Needs, error) {
	schemas, err := e.schemas(ctx, plan.Layout)
	if err != nil {
		return nil, err
	}
	needs, rows := columns.Needs{}, columns.NewRows(plan.Columns, plan.Topic)
	rows.Collect(needs)
	return needs, new(sampled).decode(glances, plan.decoder(ctx, schemas), func(event *connect.Event) {
		rows.Reset()
		_ = rows.Add(&event.Record) // a record that fails here becomes a dead letter when it is exported
	})
}
