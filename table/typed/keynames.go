package typed

import (
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// learnKeyNames finds the fields that the versions of a key's schema have renamed, for connect.Event.KeyNames. They are
// linked as the fields of values are, by Avro aliases and Protobuf field numbers.
//
// Debezium's keys are left out. Its converters write no aliases and number fields by position, so a primary key with
// another column would look like a renamed one.
func (d *Decoder) learnKeyNames(key *root, versions []*root) {
	if d.options.Debezium {
		return
	}
	var united columns.Schema
	for _, version := range versions {
		united = columns.Unite(united, version.fields(false))
	}
	// Keys that were decoded earlier must keep their identity, so the names of earlier types stay as they are.
	for name, field := range renamesIn(united, key.fields(false)) {
		if !slices.ContainsFunc(field.Names, func(name string) bool { return d.key.named[name] }) {
			d.key.names[name] = field
		}
	}
	for i := range united {
		for _, name := range namesOf(&united[i]) {
			d.key.named[name] = true
		}
	}
}

// renamesIn returns the renamed fields among united, preferring the names in current. It leaves out a field that shares
// a name with another, because a table's rows do not show which schema their keys had.
func renamesIn(united, current columns.Schema) connect.KeyNames {
	uses, renames := map[string]int{}, connect.KeyNames{}
	for i := range united {
		for _, name := range namesOf(&united[i]) {
			uses[name]++
		}
	}
	for i := range united {
		field, children := &connect.KeyField{Names: namesOf(&united[i])}, columns.Schema(nil)
		for _, own := range current {
			if at := slices.Index(field.Names, quoted(own.Field)); at >= 0 {
				field.Names[0], field.Names[at], children = field.Names[at], field.Names[0], own.Children
			}
		}
		if united[i].Type == columns.Struct {
			field.Members = renamesIn(united[i].Children, children)
		}
		shared := slices.ContainsFunc(field.Names, func(name string) bool { return uses[name] > 1 })
		if shared || len(field.Names) == 1 && len(field.Members) == 0 {
			continue
		}
		for _, name := range field.Names {
			renames[name] = field
		}
	}
	return renames
}

// namesOf returns all names of a field as JSON strings.
func namesOf(field *columns.Column) []string {
	names := []string{quoted(field.Field)}
	for _, alias := range field.Aliases {
		if !slices.Contains(names, quoted(alias)) {
			names = append(names, quoted(alias))
		}
	}
	return names
}

func quoted(name string) string { return string(columns.AppendString(nil, []byte(name))) }
