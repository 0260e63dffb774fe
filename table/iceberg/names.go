package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/columns"
)

// Index looks up the position of a field among its siblings, by id or by name.
type Index struct {
	// The maps hold each field's position plus 1. folded is keyed by case-folded name, and holds 0 for a name that several
	// fields share.
	ids           map[int]int
	names, folded map[string]int
}

// IndexOf builds an Index of fields, not including their children.
func IndexOf(fields []Field) Index {
	if len(fields) == 0 {
		return Index{}
	}
	x := Index{ids: map[int]int{}, names: map[string]int{}, folded: map[string]int{}}
	for i, f := range fields {
		x.ids[f.ID], x.names[f.Name] = i+1, i+1
		if folded := columns.FoldName(f.Name); x.collides(f.Name) {
			x.folded[folded] = 0
		} else {
			x.folded[folded] = i + 1
		}
	}
	return x
}

// ByID returns the position of a field, or −1.
func (x Index) ByID(id int) int { return x.ids[id] - 1 }

// ByName returns the position of the field with the given name. Without an exact match, it accepts a unique
// case-insensitive match. Otherwise it returns −1.
func (x Index) ByName(name string) int {
	if at := x.names[name]; at > 0 {
		return at - 1
	}
	return x.folded[columns.FoldName(name)] - 1
}

// collides reports whether any field has the given name, ignoring case.
func (x Index) collides(name string) bool {
	_, found := x.folded[columns.FoldName(name)]
	return found
}

// TakenNames returns the names that a new top-level column cannot have: those of columns and of partition fields.
func (m *Metadata) TakenNames() []string { return takenNames(m.Schema(), m.Specs...) }

func takenNames(schema *Schema, specs ...Spec) (names []string) {
	for _, f := range schema.Fields {
		names = append(names, f.Name)
	}
	for _, spec := range specs {
		for _, f := range spec.Fields {
			names = append(names, f.Name)
		}
	}
	return names
}

// unusedName appends underscores to name until it differs from every taken name, both ignoring case and after Avro
// escaping.
func unusedName(name string, taken []string) string {
	for slices.ContainsFunc(taken, func(other string) bool {
		return columns.FoldName(other) == columns.FoldName(name) || avroName(other) == avroName(name)
	}) {
		name += "_"
	}
	return name
}

// nameClash returns a column that has the same name as a partition field derived from another column, or nil. Iceberg's
// Java library cannot load such a table.
func nameClash(schema *Schema, specs []Spec) *Field {
	for _, spec := range specs {
		for _, f := range spec.Fields {
			if column := schema.Find(f.Name); column != nil && f.clashesWith(column) && schema.ByID(f.SourceID) != nil {
				return column
			}
		}
	}
	return nil
}

func (f PartitionField) clashesWith(column *Field) bool {
	return f.Name == column.Name && f.SourceID != column.ID && f.Transform != Void
}

// SeparateNames commits a rename wherever a column has the same name as a partition field derived from another column.
// It returns the updated table and a description of each rename. In a Directory it renames the partition field; a REST
// catalog cannot do that, so there it renames the column.
func SeparateNames(ctx context.Context, catalog Catalog, table *Table) (_ *Table, renames []string, err error) {
	for left := len(table.Schema().Fields); left > 0 && nameClash(table.Schema(), table.Specs) != nil; left-- {
		var rename string
		table, err = Transact(ctx, catalog, func(t *Table) (commit *Commit, _ error) {
			if column := nameClash(t.Schema(), t.Specs); column != nil {
				commit, rename = t.separate(column)
			}
			return commit, nil
		})
		if err != nil {
			return nil, renames, err
		}
		if rename != "" {
			renames = append(renames, rename)
		}
	}
	if len(renames) > 0 {
		table, err = rewriteManifests(ctx, catalog, table)
	}
	return table, renames, err
}

// rewriteManifests rewrites the table's current manifests after a rename, because their headers hold a copy of the old
// schema and partition spec.
func rewriteManifests(ctx context.Context, catalog Catalog, table *Table) (_ *Table, err error) {
	const maxEntries = 20_000 // limits the memory of one commit
	old, more := table.LastSequenceNumber, true
	for more && err == nil {
		table, err = Update(ctx, catalog, func(t *Table) (*Change, error) {
			list, err := t.Storage.Manifests(ctx, t.Current())
			change, entries := new(Change), 0
			for _, m := range list {
				if m.SequenceNumber <= old && entries < maxEntries && t.Writable(int(m.SpecID)) {
					change.MergeManifests = append(change.MergeManifests, m.Path)
					entries += int(m.AddedFiles + m.ExistingFiles)
				}
			}
			more = entries >= maxEntries
			if len(change.MergeManifests) == 0 {
				return nil, err
			}
			return change, nil
		})
	}
	return table, err
}

func (t *Table) separate(column *Field) (commit *Commit, rename string) {
	commit = &Commit{Requirements: []Requirement{{Type: AssertUUID, UUID: t.UUID}}}
	name := unusedName(column.Name, t.TakenNames())
	if !t.InDirectory {
		schema := *t.Schema()
		schema.ID, schema.Fields = t.nextSchemaID(), slices.Clone(schema.Fields)
		schema.Find(column.Name).Name = name
		t.setSchema(commit, &schema)
		return commit, fmt.Sprintf("the column %s to %s", column.Name, name)
	}
	for _, spec := range t.Specs {
		spec.Fields = slices.Clone(spec.Fields)
		for i, f := range spec.Fields {
			if f.clashesWith(column) {
				spec.Fields[i].Name = name
			}
		}
		commit.Updates = append(commit.Updates, TableUpdate{Action: replaceSpec, Spec: &spec})
	}
	return commit, fmt.Sprintf("the partition field %s to %s", column.Name, name)
}

// alignSpellings changes the letter case of new fields (ids above lastID) to match any field with the same short path.
// Iceberg's Java library also indexes a.element.x under the short path a.x. It tolerates two identical paths, but
// case-insensitive queries fail if two differ only in case.
func alignSpellings(fields []Field, lastID int) {
	spellings := map[string]string{}
	root := &Field{Type: Struct, Children: fields}
	isFixed := func(parent, f *Field) bool { return f.ID <= lastID || parent.Type != Struct }
	walkShortNames(root, "", nil, func(short string, parent, f *Field) {
		if isFixed(parent, f) {
			spellings[short] = f.Name
		}
	})
	walkShortNames(root, "", nil, func(short string, parent, f *Field) {
		if !isFixed(parent, f) {
			f.Name = cmp.Or(spellings[short], f.Name)
			spellings[short] = f.Name
		}
	})
}

// walkShortNames visits the fields below parent with their case-folded paths. A path omits the ancestors named
// "element" inside a list, and those named "value" inside a map.
func walkShortNames(parent *Field, prefix string, omitted []string, visit func(short string, parent, f *Field)) {
	switch parent.Type {
	case List:
		omitted = append(slices.Clip(omitted), columns.FoldName("element"))
	case Map:
		omitted = append(slices.Clip(omitted), columns.FoldName("value"))
	}
	for i := range parent.Children {
		f := &parent.Children[i]
		name := columns.FoldName(f.Name)
		path := prefix + name + "\x00"
		visit(path, parent, f)
		if slices.Contains(omitted, name) {
			path = prefix
		}
		walkShortNames(f, path, omitted, visit)
	}
}
