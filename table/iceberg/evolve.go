package iceberg

import (
	"fmt"
	"slices"
	"strings"
)

// evolution merges wanted columns into a schema.
type evolution struct {
	lastID  int
	changed bool
}

// fresh returns copies of fields with new ids. As in Iceberg's Java library, siblings come before their children.
func (e *evolution) fresh(fields []Field) []Field {
	fields = slices.Clone(fields)
	for i := range fields {
		e.lastID++
		fields[i].ID = e.lastID
	}
	for i := range fields {
		fields[i].Children = e.fresh(fields[i].Children)
	}
	return fields
}

// mergeStruct matches fields by name. It keeps all existing ones in their order, and appends the new ones as optional.
func (e *evolution) mergeStruct(prefix string, existing, wanted []Field) ([]Field, error) {
	for _, have := range existing {
		if have.Required && !slices.ContainsFunc(wanted, func(f Field) bool { return f.Name == have.Name }) {
			return nil, fmt.Errorf("the table's column %s%s is required, but the export has no value for it: "+
				"make it optional, or use another table", prefix, have.Name)
		}
	}
	merged := slices.Clone(existing)
	for _, want := range wanted {
		i := slices.IndexFunc(merged, func(f Field) bool { return f.Name == want.Name })
		if i >= 0 {
			if err := e.mergeField(prefix+want.Name, &merged[i], want); err != nil {
				return nil, err
			}
			continue
		}
		if i = slices.IndexFunc(merged, func(f Field) bool { return strings.EqualFold(f.Name, want.Name) }); i >= 0 {
			return nil, fmt.Errorf("the column %s%s differs only in letter case from the table's %s, which query engines "+
				"reject: rename the table's column, or use another table", prefix, want.Name, merged[i].Name)
		}
		want.Required = false
		merged, e.changed = append(merged, e.fresh([]Field{want})...), true
	}
	return merged, nil
}

func (e *evolution) mergeField(path string, have *Field, want Field) (err error) {
	switch {
	case have.Required && !want.Required:
		return fmt.Errorf("the table's column %s is required, but the export may have no value for it: "+
			"make it optional, or use another table", path)
	case have.Type == Struct && want.Type == Struct:
		have.Children, err = e.mergeStruct(path+".", have.Children, want.Children)
		return err
	case have.Type == want.Type && len(have.Children) == len(want.Children):
		have.Children = slices.Clone(have.Children)
		for i := range have.Children {
			child := want.Children[i]
			child.Required = child.Required || have.Type == Map && i == 0 // a map's key always is
			if err := e.mergeField(path+"."+have.Children[i].Name, &have.Children[i], child); err != nil {
				return err
			}
		}
	case Holds(have.Type, want.Type):
	case Holds(want.Type, have.Type):
		have.Type, e.changed = want.Type, true
	default:
		return fmt.Errorf("the table's column %s has the type %s, which cannot become %s: use another table",
			path, have.Type, want.Type)
	}
	return nil
}

// Holds reports whether a column of the primitive type wide can have files that were written with the type narrow.
func Holds(wide, narrow string) bool {
	if widePrecision, wideScale, ok := ParseDecimal(wide); ok {
		precision, scale, ok := ParseDecimal(narrow)
		return ok && scale == wideScale && precision <= widePrecision
	}
	return wide == narrow || wide == Long && narrow == Int || wide == Double && narrow == Float
}

// evolve returns the updates that give the table the wanted columns; none if it has them.
func (m *Metadata) evolve(wanted []Field) ([]TableUpdate, error) {
	e := evolution{lastID: m.LastColumnID}
	schema := *m.Schema()
	var err error
	if schema.Fields, err = e.mergeStruct("", schema.Fields, wanted); err != nil || !e.changed {
		return nil, err
	}
	schema.ID = m.nextSchemaID()
	return []TableUpdate{
		{Action: AddSchema, Schema: &schema, LastColumnID: e.lastID},
		{Action: SetCurrentSchema, SchemaID: new(lastAdded)},
	}, nil
}
