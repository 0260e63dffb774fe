package export

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
)

// tableColumns returns the columns that a table needs for a plan. Before the first record, the types of key and value
// are not known, so it gets only the others.
func (p *Plan) tableColumns() columns.Schema {
	if len(p.Columns) > 0 {
		return p.Columns
	}
	return slices.DeleteFunc(p.Layout.baseColumns(columns.Binary, columns.Binary), func(c columns.Column) bool {
		return c.Holds == columns.Key || c.Holds == columns.Value
	})
}

// matchColumns returns columns with the ids that a table has for them: the same id, or else that of the same name. A
// field's column follows a rename and a change of type, and is omitted if it was dropped. The parts of a record, which
// fixed says these columns belong to, never change. A column that the table lacks has no id.
func matchColumns(schema columns.Schema, fields []iceberg.Field, fixed bool) (matched columns.Schema) {
	for _, c := range schema {
		isPart := fixed || c.Holds != ""
		at := slices.IndexFunc(fields, func(f iceberg.Field) bool { return f.ID == c.ID })
		if at < 0 {
			at = slices.IndexFunc(fields, func(f iceberg.Field) bool {
				return (f.Name == c.Name || isPart && strings.EqualFold(f.Name, c.Name)) &&
					!slices.ContainsFunc(schema, func(o columns.Column) bool { return o.ID == f.ID })
			})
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

// adopt adds to typed columns those that others have created in a table, if firn can fill them from the field of the
// same name.
func adopt(schema columns.Schema, fields []iceberg.Field) columns.Schema {
	if schema.TypeOf(columns.Other) == "" {
		return schema
	}
	return adoptWithin(schema, fields, func(more columns.Schema) bool { return more.Check() == nil })
}

func adoptWithin(schema columns.Schema, fields []iceberg.Field, isValid func(columns.Schema) bool) columns.Schema {
	schema = slices.Clone(schema)
	for i, f := range fields {
		at := slices.IndexFunc(schema, func(c columns.Column) bool {
			return c.ID == f.ID || c.Holds == "" && c.Field == f.Name
		})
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
func takenNames(fields []iceberg.Field) (names []string) {
	for _, f := range fields {
		names = append(names, strings.ToLower(f.Name))
	}
	return names
}

// wantedFields returns columns as those of a table, with the names that the table has for their ids.
func wantedFields(schema columns.Schema, existing []iceberg.Field) []iceberg.Field {
	wanted := datafile.Fields(schema)
	for i := range wanted {
		if at := slices.IndexFunc(existing, func(f iceberg.Field) bool { return f.ID == wanted[i].ID }); at >= 0 {
			wanted[i].Name, wanted[i].Children = existing[at].Name, wantedFields(schema[i].Children, existing[at].Children)
		}
	}
	return wanted
}

func hasIDs(schema columns.Schema) bool {
	return !slices.ContainsFunc(schema, func(c columns.Column) bool { return c.ID == 0 || !hasIDs(c.Children) })
}

// bytesIn returns the type that a table has for keys or values; empty if it has none.
func bytesIn(fields []iceberg.Field, column *columns.Column) columns.Type {
	for _, f := range fields {
		if column != nil && strings.EqualFold(f.Name, column.Name) && (f.Type == iceberg.String || f.Type == iceberg.Binary) {
			return columns.Type(f.Type)
		}
	}
	return ""
}
