package columns

import (
	"encoding/json"
	"math"
)

// node is a column as JSON is read into it.
type node struct {
	kind       Type
	first, end int   // its leaves
	definition uint8 // of a value that is not null
	repetition uint8 // of a list: that of its elements after the first
	children   []*node
	byField    map[string]int
	lead       string // how its member usually begins: "name":
	visit      uint64 // of the object that had it last
	clock      clock
}

// newNode adds the leaves of a column whose parent has the given levels.
func (r *Rows) newNode(column *Column, repetition, definition uint8) *node {
	definition++
	n := &node{kind: column.Type, first: len(r.Leaves), definition: definition}
	if column.Type == List {
		repetition, definition = repetition+1, definition+1
	}
	for i := range column.Children {
		n.adopt(r.newNode(&column.Children[i], repetition, definition), column.Children[i].Field)
	}
	if len(column.Children) == 0 {
		r.Leaves = append(r.Leaves, Leaf{Type: column.Type})
	}
	n.end, n.repetition = len(r.Leaves), repetition
	return n
}

func (n *node) adopt(child *node, field string) {
	if n.byField == nil {
		n.byField = map[string]int{}
	}
	quoted, _ := json.Marshal(field) // never fails for a string
	child.lead = string(quoted) + ":"
	n.byField[field] = len(n.children)
	n.children = append(n.children, child)
}

// addFields spreads a value over the columns of fields and "other".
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
	r.other = r.other[:0]
	r.object(r.fields, 0)
	if err := r.scanner.end(); err != nil {
		r.bytes = r.bytes[:kept]
		r.dropFields()
		return err
	}
	if r.scanned += len(value); len(r.other) == 0 {
		r.put(r.value, Cell{})
	} else {
		r.put(r.value, r.optional(r.other, Cell{}))
	}
	return nil
}

// dropFields takes back the row that object has added to each leaf of a field.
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

// object reads an object and gives every child a value. If members are left over, it appends an object of them to
// r.other.
func (r *Rows) object(n *node, repetition uint8) {
	r.visits++
	s, visit, separator, filled, expected := &r.scanner, r.visits, byte('{'), 0, 0
	for more := s.enter('}'); more; more = s.more('}') {
		s.peek()
		start, before := s.at, len(r.other)
		place := r.member(n, expected)
		value := s.at
		if place >= 0 && n.children[place].visit != visit {
			child := n.children[place]
			if expected = place + 1; child.kind == Struct { // what it leaves over stands under its name
				r.other = append(append(r.other, separator), s.data[start:value]...)
			}
			if named := len(r.other); r.read(child, repetition) {
				child.visit, filled = visit, filled+1
				if len(r.other) == named {
					r.other = r.other[:before]
				} else {
					separator = ','
				}
				continue
			}
		}
		s.at = value
		s.skip()
		r.other, separator = append(append(r.other[:before], separator), s.data[start:s.at]...), ','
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

// member reads a name and finds its child; −1 if there is none. Most values have their fields in the same order.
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

// read reads a value into a column. If it does not fit, no cell is added, and the scanner stands anywhere in it.
func (r *Rows) read(n *node, repetition uint8) bool {
	switch c := r.scanner.peek(); {
	case c == 'n' && r.scanner.take("null"):
		r.fill(n, Cell{Repetition: repetition, Definition: n.definition - 1})
	case c == '{' && n.kind == Struct:
		r.object(n, repetition)
	case c == '[' && n.kind == List:
		return r.list(n, repetition)
	default:
		bits, fits := r.scalar(n, c)
		if !fits {
			return false
		}
		r.put(n.first, Cell{Bits: bits, Repetition: repetition, Definition: n.definition})
	}
	return true
}

// list takes a list as a whole or not at all: in "other", a part of an element would have lost its place.
func (r *Rows) list(n *node, repetition uint8) bool {
	if !r.scanner.enter(']') {
		r.fill(n, Cell{Repetition: repetition, Definition: n.definition})
		return true
	}
	marks, other, fits := len(r.marks), len(r.other), true
	for leaf := n.first; leaf < n.end; leaf++ {
		r.marks = append(r.marks, len(r.Leaves[leaf].Cells))
	}
	for more := true; more; more = fits && r.scanner.more(']') {
		fits = r.read(n.children[0], repetition) && len(r.other) == other &&
			(len(r.Leaves[n.first].Cells)-r.marks[marks])*(n.end-n.first) <= maxListCells
		repetition = n.repetition
	}
	if !fits {
		for i, length := range r.marks[marks:] {
			r.Leaves[n.first+i].Cells = r.Leaves[n.first+i].Cells[:length]
		}
	}
	r.marks = r.marks[:marks]
	return fits
}

// maxListCells bounds the memory of one list: the two bytes of an empty object make a cell in each of its columns.
const maxListCells = 1 << 20

// scalar reads a value that begins with c.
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
	return 0, false
}
