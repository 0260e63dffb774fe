package columns

import "slices"

// noField is a field name that never matches, because it is not valid UTF-8.
const noField = "\xff"

// superseded reports for each column whether a later column belongs to the same field.
func (s Schema) superseded() []bool {
	is, later := make([]bool, len(s)), map[string]bool{}
	for i := len(s) - 1; i >= 0; i-- {
		// Skip unnamed entries: they come from Unite, and are all distinct fields.
		if c := &s[i]; c.Holds == "" && c.Name != "" {
			is[i], later[c.Field] = later[c.Field], true
		}
	}
	return is
}

// columnsOf returns the columns of a field.
func (s Schema) columnsOf(field string) (list []*Column) {
	for i := range s {
		if s[i].Holds == "" && s[i].Field == field {
			list = append(list, &s[i])
		}
	}
	return list
}

// SplitFields finds the fields that have several columns in the Iceberg table. For each, it returns the paths of those
// columns, oldest first.
func (s Schema) SplitFields() (fields [][]string) {
	for i, superseded := range s.superseded() {
		if superseded && s.columnsOf(s[i].Field)[0] == &s[i] {
			var names []string
			for _, c := range s.columnsOf(s[i].Field) {
				if c.ID != 0 {
					names = append(names, c.Name)
				}
			}
			if len(names) > 1 {
				fields = append(fields, names)
			}
		}
		if s[i].Holds != "" {
			continue
		}
		for _, paths := range s[i].innermost().Children.SplitFields() {
			for at := range paths {
				paths[at] = joinPath(s[i].Name, paths[at])
			}
			fields = append(fields, paths)
		}
	}
	return fields
}

// closest returns the index of the column whose type best matches field, among the columns of that field. last is the
// index of the newest one, which wins a tie.
func (s Schema) closest(last int, field *Column) int {
	best := last
	for i := last - 1; i >= 0; i-- {
		if s[i].Holds == "" && s[i].Field == s[last].Field && s[i].likeness(field) > s[best].likeness(field) {
			best = i
		}
	}
	return best
}

// likeness scores how well a column suits a field: 3 or more for the same type, 2 if the column is wide enough, 1 if it
// can be widened, and otherwise 0.
func (c *Column) likeness(field *Column) int {
	switch both, found := wider(c, field); {
	case c.Type == field.Type && (c.Type == List || c.Type == Map):
		return 4 + c.element().likeness(field.element())
	case c.hasTypeOf(field):
		return 3
	case found && both.hasTypeOf(c):
		return 2
	case found:
		return 1
	}
	return 0
}

// element returns a list's element column or a map's value column.
func (c *Column) element() *Column { return &c.Children[len(c.Children)-1] }

// supersede makes n the current column for the field of an earlier column.
func (n *node) supersede(earlier *node) {
	n.earlier = append(slices.Clip(earlier.earlier), earlier)
	earlier.earlier, earlier.lead = nil, noField
}

// share calls read for each column of a field that has several, of which last is the newest. If an older column takes
// the whole value, share returns true and nothing is stored in "other". Otherwise it returns the result of read(last).
func (r *Rows) share(last *node, repetition uint8, read func(*node) bool) (taken bool) {
	other, misses, needs := len(r.other), len(r.misses), r.needs
	var rejected Needs
	if needs != nil {
		rejected = Needs{}
	}
	offer := func(n *node) {
		r.needs = rejected
		if read(n) {
			taken = taken || !r.partial && len(r.other) == other
		} else {
			r.fill(n, Cell{Repetition: repetition, Definition: n.definition - 1})
		}
		r.other, r.misses, r.needs, r.partial = r.other[:other], r.misses[:misses], needs, false
	}
	for _, earlier := range last.earlier {
		offer(earlier)
	}
	if taken {
		offer(last)
		return true
	}
	if taken = read(last); !taken || len(r.misses) > misses {
		for path := range rejected {
			if _, known := needs[path]; !known {
				needs[path] = Column{}
			}
		}
	}
	return taken
}

// readShared is like read, for a field with several columns.
func (r *Rows) readShared(last *node, repetition uint8, visit uint64) bool {
	if last.earlier[0].visit == visit { // the JSON object has a duplicate name
		return false
	}
	for _, earlier := range last.earlier {
		earlier.visit = visit
	}
	s, start := &r.scanner, r.scanner.at
	taken := r.share(last, repetition, func(n *node) bool {
		s.at = start
		return r.read(n, repetition)
	})
	s.at = start
	s.skip()
	return taken
}
