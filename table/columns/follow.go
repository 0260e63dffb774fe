package columns

import (
	"cmp"
	"slices"
	"strings"
)

// maxShared limits the columns that one field can accumulate through type changes, so that a single field cannot
// exhaust the table's column limit.
const maxShared = 8

// Evidence is the input of Schema.Follow: the types that new records need, and the constraints on changing columns.
type Evidence struct {
	// Versions lists the fields of each schema version that the records were written with.
	Versions []Schema
	// Needs returns the types needed for the values that the columns have rejected. It is called only if the declared
	// types are not enough to decide, or if ByValue is set.
	Needs func() Needs
	// ByValue allows a numeric column that is not Owned to be widened to fit the values that it has rejected, regardless
	// of the declared types.
	ByValue bool
	// Fixed holds the field types that the user has chosen, keyed by path as in Sample.Declare. ByValue does not widen
	// these fields.
	Fixed map[string]Type
	// MayChange reports whether the table allows the existing column with column.ID to change to column's type.
	MayChange func(column Column) bool
}

// Follow returns the schema with its column types adapted to the evidence. It widens a column where that is needed and
// the table allows it. If the column cannot be widened, its field may get an additional column, within the column
// limits. No new top-level column gets a name in reserved.
func (s Schema) Follow(evidence Evidence, reserved ...string) Schema {
	f := follower{Evidence: evidence, changed: map[string]bool{}}
	f.limits = merger{room: maxDeclaredLeaves - s.Leaves() + Typed(Binary).Leaves(), depth: maxDeclaredDepth}
	s, reserved = s.Clone(), withSystemNames(reserved)
	for _, fields := range evidence.Versions {
		s = f.members(s, fields, spot{declared: true}, reserved)
	}
	if evidence.ByValue && len(f.Needs()) > 0 {
		s = f.members(s, f.needed(Column{Type: Struct, Children: s}, "").Children, spot{}, reserved)
	}
	return s
}

type follower struct {
	Evidence
	limits  merger
	changed map[string]bool // the paths of the changed columns, for which Needs is out of date
}

// spot is the context in which a column is compared with a field.
type spot struct {
	path     string
	depth    int
	declared bool // the field's type comes from a record's schema, not from its values
	shared   bool // the field has several columns
}

// needed returns a copy of column in which numeric types are widened to hold the values that they have rejected. Follow
// then treats the copy like a field of a record's schema.
func (f *follower) needed(column Column, path string) Column {
	if need := f.Needs()[path]; need.Type != "" && column.Type.isNumeric() && !f.changed[path] &&
		!column.Owned && !f.isFixed(path) {
		need = widerNumber(&column, &need)
		column.Type, column.Precision, column.Scale = need.Type, need.Precision, need.Scale
	}
	children := column.Children
	column.Children = nil
	for i, superseded := range children.superseded() {
		if child := children[i]; column.Type != Struct {
			column.Children = append(column.Children, f.needed(child, path+elementPath))
		} else if child.Holds == "" && !superseded {
			column.Children = append(column.Children, f.needed(child, joinPath(path, child.Field)))
		}
	}
	return column
}

func (f *follower) isFixed(path string) bool {
	for field := range f.Fixed {
		if strings.ReplaceAll(field, elementPath, "") == strings.ReplaceAll(path, elementPath, "") {
			return true
		}
	}
	return false
}

func (f *follower) hasRejected(path string) bool {
	_, rejected := f.Needs()[path]
	return rejected
}

// members adapts the columns of a struct to its fields, and adds columns where needed.
func (f *follower) members(schema, fields Schema, parent spot, reserved []string) Schema {
	for i, last := range schema.match(fields) {
		if last < 0 {
			continue
		}
		at, known := parent, schema[last]
		at.path, at.shared = joinPath(parent.path, known.Field), schema.indexOf(known.Field) != last
		added := f.column(&schema[schema.closest(last, &fields[i])], &fields[i], at)
		if added != nil && len(schema.columnsOf(known.Field)) < maxShared && f.limits.admit(added, at.depth) {
			added.Field, added.Aliases, added.Numbers, added.Origins = known.Field, known.Aliases, known.Numbers, known.Origins
			schema, f.changed[at.path] = append(schema, *added), true
		}
	}
	giveNames(schema, reserved)
	return schema
}

// column adapts a column in place so that it can hold a field's values. If an additional column is needed instead, it
// returns that column, and otherwise nil.
func (f *follower) column(column, field *Column, at spot) (added *Column) {
	at.depth++
	switch {
	case column.Type == JSON:
	case !column.hasTypeOf(field):
		return f.otherType(column, field, at)
	case column.Type == Struct:
		column.Children = f.members(column.Children, field.Children, at, nil)
	case column.Type == List || column.Type == Map:
		at.path += elementPath
		if added = f.column(column.element(), field.element(), at); added != nil && column.Type == List {
			return new(ListOf(*added))
		} else if added != nil {
			return new(MapOf(*added))
		}
	}
	return nil
}

// otherType handles the case of follower.column in which the column's and the field's types differ.
func (f *follower) otherType(column, field *Column, at spot) (added *Column) {
	own := &Column{
		Type: field.Type, Precision: field.Precision, Scale: field.Scale, Short: field.Short,
		Children: slices.Clone(field.Children),
	}
	both, found := wider(column, field)
	switch {
	case column.Owned && field.Type == String && column.Type.isParsed():
		return nil
	case !found:
		if f.hasRejected(at.path) {
			return own
		}
		return nil
	case !both.hasTypeOf(column):
		return f.widen(column, both, at)
	case column.Type == Double && field.Type == Decimal && !column.Mixed, !column.Type.isNumeric():
		column.Mixed, f.changed[at.path] = true, true
	case column.mayLack(field) && !f.changed[at.path] && f.hasRejected(at.path):
		return own
	}
	return nil
}

// isParsed reports whether a column of type t accepts strings by parsing them, as for decimals, UUIDs, dates and times.
func (t Type) isParsed() bool {
	return t == Decimal || t == UUID || t == Date || t == TimeOfDay || t == Timestamp || t == LocalTimestamp
}

// widen changes column to the type of the argument both, which is wider. If the table does not allow that, it returns
// an additional column of that type. If the column is Owned or one of several for its field, or the new type is JSON,
// widen acts only if the column has rejected values.
func (f *follower) widen(column *Column, both Column, at spot) (added *Column) {
	if (column.Owned || at.shared || both.Type == JSON) && (!f.hasRejected(at.path) || f.changed[at.path]) {
		return nil
	}
	both.Mixed = cmp.Or(column.Mixed, at.declared)
	column.Mixed, f.changed[at.path] = both.Mixed, true
	widened := *column
	widened.Type, widened.Precision, widened.Scale = both.Type, both.Precision, both.Scale
	if column.ID != 0 && !f.MayChange(widened) {
		return &both
	}
	*column = widened
	return nil
}
