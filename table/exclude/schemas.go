package exclude

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// Without returns the fields of a record's schema without the excluded ones. It does not modify its argument.
func (f *Fields) Without(fields columns.Schema) columns.Schema { return f.prune(fields, f.root) }

func (f *Fields) prune(fields columns.Schema, active []cursor) (kept columns.Schema) {
	for _, field := range fields {
		if next := step(active, []byte(field.Field), field.Aliases); ends(next) {
			f.report(next, nil)
		} else {
			kept = append(kept, f.pruneWithin(field, next))
		}
	}
	return kept
}

func (f *Fields) pruneWithin(c columns.Column, active []cursor) columns.Column {
	switch {
	case len(active) == 0 || len(c.Children) == 0:
	case c.Type == columns.Struct:
		if c.Children = f.prune(c.Children, active); len(c.Children) == 0 {
			c.Type = columns.JSON // Parquet has no empty struct
		}
	case c.Type == columns.List:
		c.Children = columns.Schema{f.pruneWithin(c.Children[0], active)}
	default: // the values of a map lose a column only if the field is excluded under every key
		if next := step(active, []byte("*"), nil); !ends(next) {
			c.Children = columns.Schema{c.Children[0], f.pruneWithin(c.Children[1], next)}
		}
	}
	return c
}

// Numbered returns the excluded fields that have Protobuf numbers, within their parents and without any other field.
func (f *Fields) Numbered(fields columns.Schema) columns.Schema { return numbered(fields, f.root) }

func numbered(fields columns.Schema, active []cursor) (found columns.Schema) {
	for _, field := range fields {
		if c, has := numberedWithin(field, step(active, []byte(field.Field), field.Aliases)); has && len(c.Numbers) > 0 {
			found = append(found, c)
		}
	}
	return found
}

func numberedWithin(c columns.Column, active []cursor) (_ columns.Column, has bool) {
	kept := columns.Column{Field: c.Field, Aliases: c.Aliases, Numbers: c.Numbers, Type: c.Type}
	switch last := len(c.Children) - 1; {
	case ends(active):
		kept.Type, has = columns.JSON, true
	case len(active) == 0 || last < 0:
	case c.Type == columns.Struct:
		kept.Children = numbered(c.Children, active)
		has = len(kept.Children) > 0
	default:
		if c.Type == columns.Map {
			active = step(active, []byte("*"), nil)
		}
		kept.Children = slices.Clone(c.Children)
		kept.Children[last], has = numberedWithin(c.Children[last], active)
	}
	return kept, has
}

// OtherPaths returns the further paths that the excluded fields have in other versions of a schema, because they or
// their parents were renamed. fields is the union of those versions.
func OtherPaths(paths []string, fields columns.Schema) []string {
	all := slices.Clone(paths)
	for i := 0; i < len(all); i++ {
		renames(fields, "", all[i], func(path string) {
			if !slices.ContainsFunc(all, func(known string) bool { return strings.EqualFold(known, path) }) {
				all = append(all, path)
			}
		})
	}
	return all[len(paths):]
}

// renames calls visit with each variant of the path parents+rest in which one step of rest has another name of its
// field. fields are the members at parents.
func renames(fields columns.Schema, parents, rest string, visit func(string)) {
	first, within, nested := strings.Cut(rest, ".")
	for _, c := range fields {
		names := append([]string{c.Field}, c.Aliases...)
		if !slices.ContainsFunc(names, func(name string) bool {
			_, matches := follow([]byte(rest), []byte(name))
			return matches
		}) {
			continue
		}
		for i := 0; first != "*" && len(c.Aliases) > 0 && i < len(names); i++ {
			visit(parents + names[i] + rest[len(first):])
		}
		if nested {
			renamesWithin(c, parents+first+".", within, visit)
		}
	}
}

func renamesWithin(c columns.Column, parents, rest string, visit func(string)) {
	switch key, within, nested := strings.Cut(rest, "."); {
	case c.Type == columns.Struct:
		renames(c.Children, parents, rest, visit)
	case c.Type == columns.List:
		renamesWithin(c.Children[0], parents, rest, visit)
	case c.Type == columns.Map && nested:
		renamesWithin(c.Children[1], parents+key+".", within, visit)
	}
}

// shapeWithout returns the columns of a source table without the excluded ones, whose defaults must not be stored or
// filled into earlier rows.
func (f *Fields) shapeWithout(shape *connect.Shape) *connect.Shape {
	kept := &connect.Shape{}
	for _, field := range shape.Fields {
		next := step(f.root, []byte(field.Column.Field), field.Column.Aliases)
		if ends(next) {
			continue
		}
		field.Column = f.pruneWithin(field.Column, next)
		if len(field.Default) > 0 {
			field.Default, _ = f.appendJSON(nil, field.Default, next)
		}
		kept.Fields = append(kept.Fields, field)
	}
	return kept
}
