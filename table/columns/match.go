package columns

import (
	"maps"
	"slices"
	"strconv"
)

// maxAliases limits the length of Column.Aliases, which is stored with every file and table version.
const maxAliases = 16

// names returns the names that a column's field has had, the newest first.
func (c *Column) names() []string {
	if len(c.Aliases) > 0 {
		return c.Aliases
	}
	return []string{c.Field}
}

// fieldNumber identifies a field of a Protobuf message.
type fieldNumber struct {
	message string
	number  int32
}

// match returns, for each of fields, the index of its newest column in s, or −1. No column is matched twice. Fields are
// matched by Protobuf field number or Column.Origins first, then by name, and then by alias.
func (s Schema) match(fields Schema) []int {
	m := matching{columns: s, fields: fields, places: slices.Repeat([]int{-1}, len(fields)), taken: s.superseded()}
	m.byIdentity()
	byName, byAlias, byReusedName := map[string][]int{}, map[string][]int{}, map[string][]int{}
	for i := range fields {
		index := byName
		// Match a reused name last: a column with that name usually belongs to the field that had it before.
		if fields[i].history.reuses {
			index = byReusedName
		}
		for _, name := range fields[i].names() {
			index[name] = append(index[name], i)
			index = byAlias
		}
	}
	m.byNames(byName, false)
	m.byNames(byAlias, false)
	m.byNames(byAlias, true)
	m.byNames(byReusedName, false)
	return m.places
}

// matching is the state of one call of match.
type matching struct {
	columns, fields Schema
	places          []int  // each field's column index, or -1
	taken           []bool // for each column, whether it is already matched or superseded
}

func (m *matching) pair(column int, candidates []int) {
	for _, i := range candidates {
		if c := &m.columns[column]; !m.taken[column] && m.places[i] < 0 && c.Holds == "" && !c.isRenumbered(&m.fields[i]) {
			m.places[i], m.taken[column] = column, true
		}
	}
}

func (m *matching) byIdentity() {
	byNumber, byOrigin := map[fieldNumber][]int{}, map[uint64][]int{}
	for i := range m.fields {
		for message, number := range m.fields[i].Numbers {
			byNumber[fieldNumber{message, number}] = []int{i}
		}
		for _, origin := range m.fields[i].Origins {
			byOrigin[origin] = []int{i}
		}
	}
	for column := range m.columns {
		c := &m.columns[column]
		for _, message := range slices.Sorted(maps.Keys(c.Numbers)) {
			m.pair(column, byNumber[fieldNumber{message, c.Numbers[message]}])
		}
		for _, origin := range c.Origins {
			m.pair(column, byOrigin[origin])
		}
	}
}

// byNames pairs unmatched columns with the fields that index lists under the columns' names. If retired is true, it
// uses only the names that a column lost in a rename, and otherwise only its other names.
func (m *matching) byNames(index map[string][]int, retired bool) {
	for column := range m.columns {
		c := &m.columns[column]
		for _, name := range c.names() {
			if slices.Contains(c.history.retired, name) == retired {
				m.pair(column, index[name])
			}
		}
	}
}

// isRenumbered reports whether c and field have different field numbers in the same Protobuf message. They are then
// different fields, even if their names match.
func (c *Column) isRenumbered(field *Column) bool {
	for message, number := range field.Numbers {
		if own, known := c.Numbers[message]; known && own != number {
			return true
		}
	}
	return false
}

// nameSet is the set of current and former field names of one struct.
type nameSet map[string]bool

func namesIn(known, fields Schema) nameSet {
	used := nameSet{}
	for i := range known {
		for _, name := range known[i].names() {
			used[name] = true
		}
	}
	for i := range fields {
		used[fields[i].names()[0]] = true
	}
	return used
}

// identify sets a column's aliases and Protobuf numbers to those of field, plus those of before, which is the column's
// previous state or nil. It skips an alias that another field has used, because the column would get that field's
// values.
func (used nameSet) identify(column, field, before *Column) {
	names, numbers := field.names()[:1:1], field.Numbers
	if before != nil {
		if names = append(names, before.names()...); slices.Contains(before.names(), names[0]) {
			// The name is already known: keep the order, so that an older schema version does not undo a rename.
			names = names[1:]
		}
		if len(before.Numbers) > 0 {
			numbers = maps.Clone(before.Numbers)
			maps.Copy(numbers, field.Numbers)
		}
	}
	for _, alias := range field.names()[1:] {
		if !used[alias] && len(alias) <= maxNameBytes {
			names, used[alias] = append(names, alias), true
		}
	}
	if len(names) == 1 && names[0] == column.Field {
		names = nil
	}
	column.Aliases, column.Numbers = names[:min(len(names), maxAliases)], numbers
}

// unusedField returns a unique Column.Field for a new column. It appends #2, #3 and so on if a former field had the
// same name.
func (s Schema) unusedField(name string) string {
	field := name
	for n := 2; s.indexOf(field) >= 0; n++ {
		field = name + "#" + strconv.Itoa(n)
	}
	return field
}
