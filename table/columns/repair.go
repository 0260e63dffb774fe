package columns

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strconv"
)

// Repair moves values of stored rows out of the catch-all column "other" and into columns that were added or widened
// since the rows were written.
type Repair struct {
	parsed  *Rows // one row, parsed from the stored row's "other"
	leaves  []Place
	better  []Place // the leaves for which parsed supplies values that the stored row lacks
	skipped int64   // the number of rows that could not be repaired
}

// doubt identifies the values that a Repair must not move from "other" into a column: their JSON form fits the column,
// but their original type may not.
type doubt uint8

const (
	noDoubt     doubt = iota
	doubtBase64       // a valid base64 string, which may have been either text or bytes
	doubtObject       // an object, which may be complete or only the members that did not fit a struct
	doubtFloat        // a number that float32 would round, and so may have been a double
	doubtAll          // every value; see Column.Freeze
)

// Freeze keeps a repair from putting values into the column.
func (c *Column) Freeze() { c.doubt = doubtAll }

// WithFields returns a copy of s, the columns of an Iceberg table, annotated with the record fields that feed them. It
// takes that information from the columns with the same ids in export, the export's own schema. A column that is not in
// export matches no field.
func (s Schema) WithFields(export Schema) Schema {
	s = slices.Clone(s)
	for i := range s {
		c := &s[i]
		at := slices.IndexFunc(export, func(known Column) bool { return known.ID == c.ID })
		c.Field = noField + strconv.Itoa(i)
		if at >= 0 {
			known := &export[at]
			c.Field, c.Holds, c.Aliases, c.Mixed = known.Field, known.Holds, known.Aliases, known.Mixed
			c.Children = c.Children.WithFields(known.Children)
			if known.Type == JSON {
				c.Type = JSON
			}
			if known.mayConfuseBytes(export.columnsOf(known.Field)) {
				c.innermost().doubt = doubtBase64
			}
			if known.NotNull {
				c.Required, c.NotNull = false, true
			}
		}
	}
	return s
}

// mayConfuseBytes reports whether "other" may hold both base64 bytes and text for the column, which a repair could not
// tell apart. all lists the columns of the same field, oldest first. The oldest causes no ambiguity unless it is Mixed,
// because it has taken all values of its own type.
func (c *Column) mayConfuseBytes(all []*Column) bool {
	own := c.innermost().Type
	if c.Field == "" || len(all) == 0 || own != String && own != Binary {
		return false
	}
	isOpposite := func(column *Column) bool {
		other := column.innermost().Type
		return other != own && (other == String || other == Binary || other == JSON && own == Binary)
	}
	if isOpposite(all[0]) && !all[0].innermost().Mixed {
		return slices.ContainsFunc(all[1:], isOpposite)
	}
	return slices.ContainsFunc(all, func(column *Column) bool { return column.BytesOrText || isOpposite(column) })
}

func (c *Column) innermost() *Column {
	for c.Type == List || c.Type == Map {
		c = c.element()
	}
	return c
}

// NewRepair returns a Repair for the rows of one data file. schema must derive from Typed. declared is true if the
// records had schemas. had reports whether a leaf column existed when the file was written. needs, if not nil, collects
// the types needed for the values that still do not fit.
func NewRepair(schema Schema, declared bool, had func(leaf int) bool, needs Needs) *Repair {
	p := &Repair{parsed: NewRows(schema, "")}
	p.parsed.stored = make([][]Cell, len(p.parsed.Leaves))
	p.parsed.Collect(needs)
	if declared {
		p.parsed.declared = &Column{}
		p.parsed.fields.prepareRepair(had)
	}
	p.leaves = slices.DeleteFunc(schema.Places(), func(leaf Place) bool {
		return len(leaf.Children) > 0 || leaf.Holds != ""
	})
	return p
}

func (n *node) prepareRepair(had func(leaf int) bool) {
	switch {
	case n.doubt == doubtAll:
	case (n.kind == String || n.kind == Binary) && had(n.first):
		// The column existed and rejected the value, so text and bytes may be confused.
		n.doubt = doubtBase64
	case n.kind == Float:
		n.doubt = doubtFloat
	case n.kind == Struct && n.repetition > 0:
		n.acceptAliases()
	}
	all := append([]*node{n}, n.earlier...)
	if slices.ContainsFunc(all, func(column *node) bool { return column.kind == Struct }) {
		for _, column := range all {
			if (column.kind == JSON || column.kind == Map) && column.doubt != doubtAll {
				column.doubt = doubtObject
			}
		}
	}
	for _, child := range n.children {
		child.prepareRepair(had)
	}
}

// acceptAliases makes the struct node n match members by their current and former names, except names that several
// fields have had. This is needed inside lists, which are stored in "other" with the field names of the record's own
// schema.
func (n *node) acceptAliases() {
	byName := map[string]int{}
	for _, at := range n.byField {
		n.children[at].lead = noField
		for _, name := range n.schema[at].names() {
			if _, ambiguous := byName[name]; ambiguous {
				byName[name] = -1
			} else {
				byName[name] = at
			}
		}
	}
	n.byField = byName
}

// isDoubtful reports whether n.doubt applies to the value that starts with c. It does not advance the scanner.
func (r *Rows) isDoubtful(n *node, c byte) bool {
	s, stored, at := r.scanner, r.stored[n.first], len(r.Leaves[n.first].Cells)
	switch {
	case len(n.children) == 0 && at < len(stored) && stored[at].Definition == n.definition:
		return false // the stored row already has this list element in the column, so it is known to fit
	case n.doubt == doubtBase64 && c == '"':
		text, _ := s.text()
		text, _ = unescape(nil, text)
		_, err := base64.StdEncoding.AppendDecode(nil, text)
		return err == nil
	case n.doubt == doubtFloat && beginsNumber(c):
		text, _ := s.number()
		f, _ := strconv.ParseFloat(string(text), 32) // ignore the error: an overflow yields Inf, whose digits do not match
		given, _ := significand(text)
		printed, _ := significand(strconv.AppendFloat(nil, f, 'e', -1, 32))
		return !bytes.Equal(given, printed)
	}
	return n.doubt == doubtAll || n.doubt == doubtObject && c == '{'
}

// Apply repairs the last row of rows, and reports whether it moved any value into a column. kinds is a hash of the
// fields and types of the row's remaining misfits. It is 0 if there are none, or if the row's "other" cannot be parsed.
func (p *Repair) Apply(rows *Rows) (moved bool, kinds uint64) {
	r := p.parsed
	other := &rows.Leaves[r.value].Cells[len(rows.Leaves[r.value].Cells)-1]
	if other.Definition == 0 {
		return false, 0
	}
	for i, leaf := range rows.Leaves {
		r.stored[i] = leaf.Cells[lastRow(leaf.Cells):]
	}
	r.Reset()
	if r.addFields(rows.Bytes(*other)) != nil {
		p.skipped++
		return false, 0
	}
	for _, m := range r.misses {
		for _, c := range []byte(m.count.Field + string(m.kind)) {
			kinds = kinds*31 + uint64(c)
		}
	}
	if !p.compare(rows) {
		p.skipped++
		return false, kinds + 1
	}
	for _, leaf := range p.better {
		stored := &rows.Leaves[leaf.First]
		stored.Cells = stored.Cells[:lastRow(stored.Cells)]
		for _, c := range r.Leaves[leaf.First].Cells {
			if c.Definition == leaf.Definition && leaf.hasBytes() {
				c.Bits = rows.keep(r.Bytes(c))
			}
			stored.Cells = append(stored.Cells, c)
		}
	}
	if moved = len(p.better) > 0; moved {
		*other = (Cell{})
		if len(r.other) > 0 {
			*other = rows.optional(r.other, Cell{})
		}
	}
	return moved, kinds
}

// compare sets p.better to the leaves that would gain values from the parsed "other". It returns false if the row must
// stay unchanged, because a parsed value contradicts a stored one or a required column would be null.
func (p *Repair) compare(rows *Rows) bool {
	p.better = p.better[:0]
	for _, leaf := range p.leaves {
		switch stored, parsed := p.parsed.stored[leaf.First], p.parsed.Leaves[leaf.First].Cells; {
		case definedness(parsed) > definedness(stored):
			if p.lacksRequired(leaf.First, parsed) {
				return false
			}
			p.better = append(p.better, leaf)
		case leaf.Repeated || len(parsed) == 0 || parsed[0].Definition < leaf.Definition:
		case leaf.hasBytes() && !bytes.Equal(rows.Bytes(stored[0]), p.parsed.Bytes(parsed[0])),
			!leaf.hasBytes() && stored[0].Bits != parsed[0].Bits: // the JSON object had a duplicate name
			return false
		}
	}
	return true
}

func (p *Repair) lacksRequired(leaf int, cells []Cell) bool {
	return slices.ContainsFunc(p.parsed.notNull, func(required Place) bool {
		return required.First == leaf &&
			slices.ContainsFunc(cells, func(c Cell) bool { return c.Definition == required.Definition-1 })
	})
}

// definedness sums the definition levels of cells. A higher sum means more non-null values, structs and list elements.
func definedness(cells []Cell) (sum int) {
	for _, c := range cells {
		sum += int(c.Definition)
	}
	return sum
}

// Misfits returns the values that are still only in "other". Call it once, after the last row.
func (p *Repair) Misfits() []Misfit {
	list := p.parsed.TakeMisfits()
	if p.skipped > 0 {
		list = AddMisfit(list, Misfit{Field: OtherFields, Values: p.skipped, Fits: JSON})
	}
	return list
}
