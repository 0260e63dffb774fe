package iceberg

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
)

// evolution merges wanted columns into a schema.
type evolution struct {
	lastID    int
	changed   bool
	lowerCase bool // convert new names to lower case
}

// fresh returns deep copies of fields with new ids. As in Iceberg's Java library, all siblings are numbered before
// their children.
func (e *evolution) fresh(fields []Field) []Field {
	fields = slices.Clone(fields)
	for i := range fields {
		e.lastID++
		fields[i].ID = e.lastID
		if e.lowerCase {
			fields[i].Name = strings.ToLower(fields[i].Name)
		}
	}
	for i := range fields {
		fields[i].Children = e.fresh(fields[i].Children)
	}
	return fields
}

// mergeStruct matches fields by name. It keeps all existing ones in their order, and appends the new ones as optional.
func (e *evolution) mergeStruct(prefix string, existing, wanted []Field) ([]Field, error) {
	merged, has, wants := slices.Clone(existing), IndexOf(existing), IndexOf(wanted)
	for _, have := range existing {
		if have.Required && wants.ByName(have.Name) < 0 {
			return nil, fmt.Errorf("the table's column %s%s is required, but the export has no value for it: "+
				"make it optional, or use another table", prefix, have.Name)
		}
	}
	for at, want := range wanted {
		switch i := has.ByName(want.Name); {
		case i >= 0 && wants.ByName(existing[i].Name) == at:
			if err := e.mergeField(prefix+want.Name, &merged[i], want); err != nil {
				return nil, err
			}
		case has.collides(want.Name) || wants.folded[columns.FoldName(want.Name)] == 0:
			return nil, fmt.Errorf("the column %s%s differs only in letter case from another one, which query engines "+
				"reject: rename the table's column, or use another table", prefix, want.Name)
		default:
			want.Required = false
			merged, e.changed = append(merged, e.fresh([]Field{want})...), true
		}
	}
	return merged, nil
}

// mergeField widens an existing field, or adds to its children, so that it can hold the wanted one.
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
			child.Required = child.Required || have.Type == Map && i == 0 // a map's key is always required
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

// Holds reports whether the primitive type narrow equals wide or can be promoted to it without rewriting data files.
func Holds(wide, narrow string) bool {
	if widePrecision, wideScale, ok := ParseDecimal(wide); ok {
		precision, scale, ok := ParseDecimal(narrow)
		return ok && scale == wideScale && precision <= widePrecision
	}
	return wide == narrow || wide == Long && narrow == Int || wide == Double && narrow == Float
}

// evolve returns the updates that add or widen columns so that the table has the wanted fields, or nil if it already
// does.
func (t *Table) evolve(wanted []Field) ([]TableUpdate, error) {
	e := evolution{lastID: t.LastColumnID, lowerCase: t.LowerCase}
	schema := *t.Schema()
	var err error
	if schema.Fields, err = e.mergeStruct("", schema.Fields, wanted); err != nil || !e.changed {
		return nil, err
	}
	alignSpellings(schema.Fields, t.LastColumnID)
	if column := nameClash(&schema, t.Specs); column != nil && column.ID > t.LastColumnID {
		return nil, fmt.Errorf("another writer has given a partition field the name of the column %s: repeat the export",
			column.Name)
	}
	schema.ID = t.nextSchemaID()
	return []TableUpdate{
		{Action: AddSchema, Schema: &schema, LastColumnID: e.lastID},
		{Action: SetCurrentSchema, SchemaID: new(lastAdded)},
	}, nil
}
