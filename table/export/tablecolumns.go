package export

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
)

// tableColumns returns the columns that a table needs for a plan. Before the first record, the types of key and value
// are not known, so those two columns are left out.
func (p *Plan) tableColumns() columns.Schema {
	if len(p.Columns) > 0 {
		return p.Columns
	}
	return slices.DeleteFunc(p.Layout.baseColumns(columns.Binary, columns.Binary), func(c columns.Column) bool {
		return c.Holds == columns.Key || c.Holds == columns.Value
	})
}

// matchColumns returns schema with the ids of the matching Iceberg fields, which it finds by id or else by name. A
// column that the table lacks gets id 0.
//
// A column for a field of the record value takes on the table's current name and type, and is omitted if the table has
// dropped it. Columns for the fixed parts of a record, such as its key and offset, keep their name and type. fixed is
// true for the children of such columns.
func matchColumns(schema columns.Schema, fields []iceberg.Field, fixed bool) (matched columns.Schema) {
	index, owners := iceberg.IndexOf(fields), iceberg.IndexOf(datafile.Fields(schema))
	for _, c := range schema {
		isPart := fixed || c.Holds != ""
		at := index.ByID(c.ID)
		if at < 0 {
			if at = index.ByName(c.Name); at >= 0 && owners.ByID(fields[at].ID) >= 0 {
				at = -1
			}
		}
		c.NotNull = at >= 0 && fields[at].Required && !c.Required && c.Holds != columns.Other
		switch {
		case at < 0 && c.ID != 0 && !isPart:
			continue
		case at < 0:
			c.ID, c.Children = 0, matchColumns(c.Children, nil, true)
		case isPart:
			c.ID, c.Children = fields[at].ID, matchColumns(c.Children, fields[at].Children, true)
		case datafile.TypeOf(&c) == fields[at].Type:
			c.ID, c.Name = fields[at].ID, fields[at].Name
			c.Children = matchColumns(c.Children, fields[at].Children, false)
		default:
			theirs, err := ownerColumns(fields[at : at+1])
			if err != nil {
				continue
			}
			theirs[0].Field, theirs[0].Aliases, theirs[0].Numbers = c.Field, c.Aliases, c.Numbers
			theirs[0].Unbound, theirs[0].Origins, theirs[0].Mixed = c.Unbound, c.Origins, c.Mixed
			theirs[0].Owned = c.Owned || fields[at].ID != c.ID
			c = theirs[0]
		}
		matched = append(matched, c)
	}
	return matched
}

// adopt extends a typed schema with the columns that other programs have created in the table, if firn can fill them
// from the field of the same name.
func adopt(schema columns.Schema, fields []iceberg.Field) columns.Schema {
	if schema.TypeOf(columns.Other) == "" {
		return schema
	}
	return adoptWithin(schema, fields, func(more columns.Schema) bool { return more.Check() == nil })
}

func adoptWithin(schema columns.Schema, fields []iceberg.Field, isValid func(columns.Schema) bool) columns.Schema {
	schema = slices.Clone(schema)
	index := iceberg.IndexOf(datafile.Fields(schema))
	for i, f := range fields {
		at := index.ByID(f.ID)
		if at < 0 {
			at = slices.IndexFunc(schema, func(c columns.Column) bool { return c.Holds == "" && c.Field == f.Name })
		}
		if at < 0 {
			if theirs, err := ownerColumns(fields[i : i+1]); err == nil && isValid(slices.Concat(schema, theirs)) {
				schema = append(schema, theirs...)
			}
		} else if c := &schema[at]; c.ID == f.ID && c.Holds == "" && len(c.Children) > 0 {
			c.Children = adoptWithin(c.Children, f.Children, func(children columns.Schema) bool {
				with := slices.Clone(schema)
				with[at].Children = children
				return isValid(with)
			})
		}
	}
	return schema
}

// takenNames returns the names that a new column cannot have.
func (t *Table) takenNames() []string {
	if t == nil || t.loaded == nil {
		return nil
	}
	return t.loaded.TakenNames()
}

// withAllowedNames returns schema with names for its new columns that the table's catalog allows. t may be nil.
func (t *Table) withAllowedNames(schema columns.Schema) columns.Schema {
	if t == nil || !t.ASCIINames {
		return schema
	}
	return schema.WithASCIINames(t.takenNames()...)
}

// separateNames repairs a table in which a column has the same name as a partition field. It reports whether the table
// has changed.
func (e *Export) separateNames(ctx context.Context) (changed bool, _ error) {
	if e.Table == nil || e.Table.loaded == nil || !IsOwn(e.Table.loaded) {
		return false, nil
	}
	table, renames, err := iceberg.SeparateNames(ctx, e.Table.Catalog, e.Table.loaded)
	for _, rename := range renames {
		e.warn("renamed %s, because Iceberg does not allow a column and a partition field to share a name", rename)
	}
	if err != nil {
		return false, fmt.Errorf("give a column and a partition field different names: %w", err)
	}
	return table != e.Table.loaded, nil
}

// wantedFields converts columns to Iceberg fields. A column whose id the table already has keeps the table's name for
// it.
func wantedFields(schema columns.Schema, existing []iceberg.Field) []iceberg.Field {
	wanted, index := datafile.Fields(schema), iceberg.IndexOf(existing)
	for i := range wanted {
		if at := index.ByID(wanted[i].ID); at >= 0 {
			wanted[i].Name, wanted[i].Children = existing[at].Name, wantedFields(schema[i].Children, existing[at].Children)
		}
	}
	return wanted
}

// makeOptional makes the fields of all structs optional, because Databricks rejects a required nested field, such as
// the key of a header.
func makeOptional(fields []iceberg.Field, parent string) {
	for i := range fields {
		fields[i].Required = fields[i].Required && parent != iceberg.Struct
		makeOptional(fields[i].Children, fields[i].Type)
	}
}

func hasIDs(schema columns.Schema) bool {
	return !slices.ContainsFunc(schema, func(c columns.Column) bool { return c.ID == 0 || !hasIDs(c.Children) })
}

// bytesIn returns the type, string or binary, of the field named like column, which holds record keys or values. It
// returns "" if there is no such field.
func bytesIn(fields []iceberg.Field, column *columns.Column) columns.Type {
	for _, f := range fields {
		if column != nil && strings.EqualFold(f.Name, column.Name) && (f.Type == iceberg.String || f.Type == iceberg.Binary) {
			return columns.Type(f.Type)
		}
	}
	return ""
}
