package columns

// maxBindings limits the source types whose member-to-column bindings a struct column caches. It is well above the
// number of schema versions normally in use at once.
const maxBindings = 1000

// binding assigns the members of a SourceType to the children of a struct column.
type binding struct {
	source  *SourceType
	columns []*node      // each member's column, or nil
	leads   [][]byte     // each member's JSON prefix, `"name":`, for the "other" column
	direct  []directCopy // indexed by member
	absent  []*node      // the child columns for which the source type has no member
}

// directCopy enables the fast path for a member whose values need no conversion. number holds the member's type if
// Datum.Bits can be copied into the cell, and bytes holds it if the datum's content can be copied. Both are nil if the
// member takes the general path.
type directCopy struct{ number, bytes *SourceType }

func directCopyOf(source *SourceType, n *node) (direct directCopy) {
	if n == nil || source.Type != n.kind || n.earlier != nil {
		return direct
	}
	switch n.kind {
	case Boolean, Long, Float, Double:
		direct.number = source
	case String, Binary:
		direct.bytes = source
	}
	return direct
}

func (n *node) bind(source *SourceType) *binding {
	if n.bound != nil && n.bound.source == source {
		return n.bound
	}
	if n.bound = n.bindings[source]; n.bound != nil {
		return n.bound
	}
	fields := make(Schema, len(source.Members))
	for i, member := range source.Members {
		fields[i] = member.identify(Column{})
	}
	b, filled := &binding{source: source, columns: make([]*node, len(fields))}, make([]bool, len(n.children))
	for i, at := range n.schema.match(fields) {
		var name string
		if at >= 0 {
			b.columns[i], filled[at], name = n.children[at], true, n.schema[at].Field
		} else {
			name = n.schema.unusedField(fields[i].Field)
		}
		b.direct = append(b.direct, directCopyOf(source.Members[i].Type, b.columns[i]))
		b.leads = append(b.leads, appendName(nil, name))
	}
	for i, child := range n.children {
		if !filled[n.byField[n.schema[i].Field]] {
			b.absent = append(b.absent, child)
		}
	}
	if n.bindings == nil || len(n.bindings) >= maxBindings {
		n.bindings = map[*SourceType]*binding{}
	}
	n.bindings[source], n.bound = b, b
	return b
}

// FieldOf maps a field name in a record's own schema to the field's name in the table. They differ if the field was
// renamed.
func (r *Rows) FieldOf(record *Record, name string) string {
	if record.Tree == nil {
		return name
	}
	b := r.fields.bind(record.Tree.Data[0].Type)
	for i, column := range b.columns {
		if column != nil && b.source.Members[i].Name == name {
			return column.path
		}
	}
	return r.fields.schema.unusedField(name)
}

// addTree distributes a struct over the field columns and "other", by the same rules as addFields.
func (r *Rows) addTree(t *Tree) {
	r.other, r.misses = r.other[:0], r.misses[:0]
	r.treeStruct(t, 0, r.fields, 0)
	r.endFields(len(t.Data))
}

// treeStruct adds the struct t.Data[at] to column n, with a value or null for every child. Members that fit no column
// are appended to r.other as a JSON object.
func (r *Rows) treeStruct(t *Tree, at int, n *node, repetition uint8) {
	b, first, separator := n.bind(t.Data[at].Type), int(t.Data[at].Bits), byte('{')
	null := Cell{Repetition: repetition, Definition: n.definition}
	for i, child := range b.columns {
		switch d := &t.Data[first+i]; d.Type {
		case nil:
			if child != nil {
				r.fill(child, null)
				for _, earlier := range child.earlier {
					r.fill(earlier, null)
				}
			}
		case b.direct[i].number:
			r.put(child.first, Cell{Bits: d.Bits, Repetition: repetition, Definition: child.definition})
		case b.direct[i].bytes:
			r.put(child.first, Cell{Bits: r.keep(t.Content(first + i)), Repetition: repetition, Definition: child.definition})
		default:
			if r.treeMember(t, first+i, n, i, repetition, separator) {
				separator = ','
			}
		}
	}
	if separator == ',' {
		r.other = append(r.other, '}')
	}
	for _, child := range b.absent {
		r.fill(child, null)
	}
}

// treeMember adds t.Data[at], the ith member of the current struct, to its column under n. Whatever does not fit is
// appended to r.other, after separator; leftOver reports whether that happened.
func (r *Rows) treeMember(t *Tree, at int, n *node, i int, repetition, separator uint8) (leftOver bool) {
	child, lead, before := n.bound.columns[i], n.bound.leads[i], len(r.other)
	if child != nil && child.kind == Struct { // in "other", nest the struct's misfits under its name
		r.other = append(append(r.other, separator), lead...)
	}
	named := len(r.other)
	var inColumn bool
	switch {
	case child == nil:
	case child.earlier == nil:
		inColumn = r.treeValue(t, at, child, repetition)
	default:
		inColumn = r.share(child, repetition, func(column *node) bool { return r.treeValue(t, at, column, repetition) })
	}
	if inColumn && !r.partial {
		if leftOver = len(r.other) > named; !leftOver {
			r.other = r.other[:before]
		}
		return leftOver
	}
	r.other, r.partial = append(append(r.other[:before], separator), lead...), false
	start := len(r.other)
	r.other = t.AppendJSON(r.other, at)
	if child == nil {
		r.missMember(n, lead, r.other[start:])
	} else if !inColumn {
		r.missColumn(child, r.other[start:])
		r.fill(child, Cell{Repetition: repetition, Definition: n.definition})
	}
	return true
}

// treeValue adds the non-null datum t.Data[at] to column n, and reports whether it fits. If not, no cell is added.
func (r *Rows) treeValue(t *Tree, at int, n *node, repetition uint8) bool {
	switch source := t.Data[at].Type; {
	case len(n.children) == 0:
		bits, fits := r.treeScalar(t, at, n)
		if !fits && n.mixed {
			bits, fits = r.convertDatum(t, at, n)
		}
		if fits {
			r.put(n.first, Cell{Bits: bits, Repetition: repetition, Definition: n.definition})
		}
		return fits
	case source.Type != n.kind:
		return false
	case n.kind == Struct:
		r.treeStruct(t, at, n, repetition)
		r.partial = source.Tag != "" // also store a union's value in "other", because the column does not record the branch
	case t.First(at) == 0:
		r.fill(n, Cell{Repetition: repetition, Definition: n.definition})
	default:
		return r.treeList(t, at, n, repetition)
	}
	return true
}

// treeList adds a list or map to column n, with nulls for the values that do not fit. It sets r.partial if any value
// does not fit completely. It returns false, and adds nothing, if the result would exceed maxListCells.
func (r *Rows) treeList(t *Tree, at int, n *node, repetition uint8) bool {
	keys := len(n.children) - 1
	element := n.children[keys]
	marks, other, misses, fits, partial := r.mark(n), len(r.other), len(r.misses), true, false
	for item := t.First(at); item != 0 && fits; item = t.Next(item) {
		if keys > 0 {
			r.put(n.first, Cell{Bits: r.keep(t.Content(item)), Repetition: repetition, Definition: n.definition + 1})
		}
		null := Cell{Repetition: repetition, Definition: element.definition - 1}
		if value := item + keys; t.Data[value].Type == nil {
			r.fill(element, null)
		} else if !r.treeValue(t, value, element, repetition) {
			r.other = t.AppendJSON(r.other, value)
			r.missColumn(element, r.other[other:])
			r.fill(element, null)
		}
		partial, r.partial, r.other = partial || r.partial || len(r.other) > other, false, r.other[:other]
		fits, repetition = r.cellsSince(n, marks) <= maxListCells, n.repetition
	}
	if !fits {
		r.rewind(n, marks)
		r.misses = r.misses[:misses]
	}
	r.marks, r.partial = r.marks[:marks], fits && partial
	return fits
}

// cellsSince counts the cells added to column n since the call of mark that returned marks.
func (r *Rows) cellsSince(n *node, marks int) (count int) {
	for i, length := range r.marks[marks:] {
		count += len(r.Leaves[n.first+i].Cells) - length
	}
	return count
}
