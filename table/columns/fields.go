package columns

import (
	"bytes"
	"encoding/json"
	"math"
)

// node holds the state for reading values into one column. Nodes form a tree that mirrors the Schema.
type node struct {
	kind       Type
	path       string
	first, end int   // range of its leaves in Rows.Leaves
	definition uint8 // definition level of a non-null value
	repetition uint8 // for a list or map, the repetition level of elements after the first
	children   []*node
	byField    map[string]int
	lead       string // the expected JSON text before the value, `"name":`, for fast matching
	visit      uint64 // Rows.visits of the last object that had this member
	clock      clock

	precision, scale int // set for a Decimal column

	barred bool // true if the record's schema declares an incompatible type, so that the column takes only nulls
	exact  bool // if true, a Float column rejects numbers that float32 would round
	utc    bool // true if the record's schema declares a timestamp; a missing zone then means UTC
	mixed  bool // if true, scalars of other types are converted when that is lossless; see Column.Mixed
	doubt  doubt

	earlier []*node // the older columns of the same field; set only on its newest column

	schema   Schema // the children's columns
	bindings map[*SourceType]*binding
	bound    *binding // the most recently used binding
}

// newNode builds the node tree for a column, and appends its leaves to r.Leaves. repetition and definition are the
// parent's levels.
func (r *Rows) newNode(column *Column, path string, repetition, definition uint8) *node {
	definition++
	n := &node{kind: column.Type, path: path, first: len(r.Leaves), definition: definition, doubt: column.doubt}
	n.precision, n.scale, n.mixed = column.Precision, column.Scale, column.Mixed
	if column.Type == List || column.Type == Map {
		repetition, definition = repetition+1, definition+1
	}
	for i := range column.Children {
		child, childPath := &column.Children[i], path+elementPath
		if column.Type == Struct {
			childPath = joinPath(path, child.Field)
		}
		n.adopt(r.newNode(child, childPath, repetition, definition), child)
	}
	if len(column.Children) == 0 {
		r.Leaves = append(r.Leaves, Leaf{Type: column.Type})
	}
	n.end, n.repetition = len(r.Leaves), repetition
	return n
}

func (n *node) adopt(child *node, column *Column) {
	if n.byField == nil {
		n.byField = map[string]int{}
	}
	quoted, _ := json.Marshal(column.Field) // never fails for a string
	child.lead = string(quoted) + ":"
	if at, shared := n.byField[column.Field]; shared && n.kind == Struct {
		child.supersede(n.children[at])
	}
	n.byField[column.Field] = len(n.children)
	n.children, n.schema = append(n.children, child), append(n.schema, *column)
}

// addFields distributes a JSON object over the field columns and the column "other".
func (r *Rows) addFields(value []byte) error {
	if value == nil {
		for _, field := range r.fields.children {
			r.fill(field, Cell{})
		}
		r.put(r.value, Cell{})
		return nil
	}
	if err := r.scanner.begin(value); err != nil {
		return err
	}
	kept := len(r.bytes)
	r.other, r.misses = r.other[:0], r.misses[:0]
	r.object(r.fields, 0)
	if err := r.scanner.end(); err != nil {
		r.bytes = r.bytes[:kept]
		r.dropFields()
		return err
	}
	r.endFields(len(value))
	return nil
}

// endFields completes the field columns of an accepted record: it counts the record's misfits, and adds the cell for
// the "other" column. size is the approximate size of the value.
func (r *Rows) endFields(size int) {
	r.countMisses()
	r.scanned += size
	if len(r.other) == 0 {
		r.put(r.value, Cell{})
	} else {
		r.put(r.value, r.optional(r.other, Cell{}))
	}
}

// dropFields removes the last row's cells from all field columns.
func (r *Rows) dropFields() {
	for _, field := range r.fields.children {
		for leaf := field.first; leaf < field.end; leaf++ {
			cells := r.Leaves[leaf].Cells
			last := len(cells) - 1
			for cells[last].Repetition != 0 {
				last--
			}
			r.Leaves[leaf].Cells = cells[:last]
		}
	}
}

// object reads a JSON object and adds a value or null to every child of n. Members that fit no column are appended to
// r.other as an object.
func (r *Rows) object(n *node, repetition uint8) {
	r.visits++
	s, visit, separator, filled, expected := &r.scanner, r.visits, byte('{'), 0, 0
	for more := s.enter('}'); more; more = s.more('}') {
		s.peek()
		start, before := s.at, len(r.other)
		place := r.member(n, expected)
		value, inColumn := s.at, false
		if place >= 0 && n.children[place].visit != visit {
			child := n.children[place]
			expected = place + 1
			if child.kind == Struct { // in "other", nest the struct's misfits under its name
				r.other = append(append(r.other, separator), s.data[start:value]...)
			}
			named := len(r.other)
			if child.earlier == nil {
				inColumn = r.read(child, repetition)
			} else {
				inColumn = r.readShared(child, repetition, visit)
			}
			if inColumn {
				child.visit, filled = visit, filled+1
			}
			if inColumn && !r.partial {
				if len(r.other) == named {
					r.other = r.other[:before]
				} else {
					separator = ','
				}
				continue
			}
		}
		s.at, r.partial, r.other = value, false, r.other[:before]
		s.skip()
		if inColumn || r.leaveOver(n, place, s.data[start:value], s.data[value:s.at]) {
			r.other, separator = append(append(r.other, separator), s.data[start:s.at]...), ','
		}
	}
	if separator == ',' {
		r.other = append(r.other, '}')
	}
	if filled == len(n.children) {
		return
	}
	for _, child := range n.children {
		if child.visit != visit {
			r.fill(child, Cell{Repetition: repetition, Definition: n.definition})
		}
	}
}

// leaveOver records an object member that no column has taken, and reports whether it must be stored in the "other"
// column. place is the index of the column that rejected it, or -1. Inside a list, a null member without a column is
// dropped, because keeping it would require a copy of the whole list in "other".
func (r *Rows) leaveOver(object *node, place int, lead, value []byte) bool {
	if place >= 0 {
		r.missColumn(object.children[place], value)
		return true
	}
	r.missMember(object, lead, value)
	return object.repetition == 0 || string(bytes.TrimSpace(value)) != "null"
}

// member reads a member name and returns the index of its child node, or −1. It tries expected first, because field
// order rarely changes.
func (r *Rows) member(n *node, expected int) int {
	if expected < len(n.children) && r.scanner.take(n.children[expected].lead) {
		return expected
	}
	name, escaped := r.scanner.name()
	sound := true
	if escaped {
		r.name, sound = unescape(r.name[:0], name)
		name = r.name
	}
	if place, known := n.byField[string(name)]; known && sound {
		return place
	}
	return -1
}

func (r *Rows) fill(n *node, c Cell) {
	for leaf := n.first; leaf < n.end; leaf++ {
		r.put(leaf, c)
	}
}

// read reads the next JSON value into column n, and reports whether it fits. If not, no cell is added, and the scanner
// may be left inside the value.
func (r *Rows) read(n *node, repetition uint8) bool {
	switch c := r.scanner.peek(); {
	case c == 'n' && r.scanner.take("null"):
		r.fill(n, Cell{Repetition: repetition, Definition: n.definition - 1})
	case n.barred, n.doubt != noDoubt && r.isDoubtful(n, c):
		return false
	case c == '{' && n.kind == Struct:
		r.object(n, repetition)
	case c == '[' && n.kind == List:
		return r.list(n, repetition)
	case c == '{' && n.kind == Map:
		return r.entries(n, repetition)
	default:
		start := r.scanner.at
		bits, fits := r.scalar(n, c)
		if !fits && (n.mixed || n.utc) {
			r.scanner.at = start
			r.scanner.skip()
			bits, fits = r.convert(n, r.scanner.data[start:r.scanner.at])
		}
		if !fits {
			return false
		}
		r.put(n.first, Cell{Bits: bits, Repetition: repetition, Definition: n.definition})
	}
	return true
}

// list reads a JSON array into the list column n. If any element does not fit completely, it sets r.partial so that the
// whole array is also stored in "other", since a fragment would lose its position. It returns false, and adds nothing,
// if the array exceeds maxListCells.
func (r *Rows) list(n *node, repetition uint8) bool {
	s, element := &r.scanner, n.children[0]
	if !s.enter(']') {
		r.fill(n, Cell{Repetition: repetition, Definition: n.definition})
		return true
	}
	marks, other, misses, fits, partial := r.mark(n), len(r.other), len(r.misses), true, false
	for more := true; more; more = fits && s.more(']') {
		if start := s.at; !r.read(element, repetition) {
			s.at, partial = start, true
			s.skip()
			r.missColumn(element, s.data[start:s.at])
			r.fill(element, Cell{Repetition: repetition, Definition: element.definition - 1})
		}
		partial, r.partial, r.other = partial || r.partial || len(r.other) > other, false, r.other[:other]
		fits = (len(r.Leaves[n.first].Cells)-r.marks[marks])*(n.end-n.first) <= maxListCells
		repetition = n.repetition
	}
	if !fits {
		r.rewind(n, marks)
		r.misses = r.misses[:misses]
	}
	r.marks, r.partial = r.marks[:marks], fits && partial
	return fits
}

// mark saves the current lengths of n's leaves on the r.marks stack, and returns their stack position for rewind.
func (r *Rows) mark(n *node) (marks int) {
	marks = len(r.marks)
	for leaf := n.first; leaf < n.end; leaf++ {
		r.marks = append(r.marks, len(r.Leaves[leaf].Cells))
	}
	return marks
}

// rewind removes the cells added to column n since the call of mark that returned marks.
func (r *Rows) rewind(n *node, marks int) {
	for i, length := range r.marks[marks:] {
		r.Leaves[n.first+i].Cells = r.Leaves[n.first+i].Cells[:length]
	}
}

// maxListCells limits the cells that one list or map value may produce. The record's size is no useful bound, because a
// two-byte {} element adds a cell to every leaf column of the list.
const maxListCells = 1 << 20

// scalar reads the next JSON value, whose first byte is c, and returns it as cell bits for a leaf column. fits is false
// if the column cannot hold it.
func (r *Rows) scalar(column *node, c byte) (bits uint64, fits bool) {
	s, kind := &r.scanner, column.kind
	switch {
	case c == '"' && kind == String:
		text, escaped := s.text()
		if !escaped {
			return r.keep(text), true
		}
		start := len(r.bytes)
		r.bytes, fits = unescape(r.bytes, text)
		return r.since(start), fits
	case c == '"' && kind == Timestamp:
		text, _ := s.text()
		micros, fits := column.clock.parse(text)
		r.partial = fits && isFinerThanMicros(text)
		return uint64(micros), fits
	case kind == Long && beginsNumber(c):
		n, fits := s.long()
		return uint64(n), fits
	case kind == Double && beginsNumber(c):
		f, fits := parseDouble(s.number())
		return math.Float64bits(f), fits
	case kind == Boolean:
		return bit(c == 't'), s.take("true") || s.take("false")
	case kind == JSON:
		start := s.at
		s.skip()
		return r.keep(s.data[start:s.at]), true
	}
	return r.schemaScalar(column, c)
}
