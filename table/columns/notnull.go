package columns

import (
	"errors"
	"fmt"
	"slices"
)

// ErrRequired is returned by Rows.Add if a record would leave a NotNull column null.
var ErrRequired = errors.New("the record has no value that fits the required column")

// Place describes a column's position in a schema, and where Rows stores its cells.
type Place struct {
	*Column
	Path       string // the column's full name, such as address.city
	First, End int    // the range of its leaves in Rows.Leaves
	Definition uint8  // definition level of a non-null value
	Repeated   bool   // true if the column is nested in a list or a map
}

// Places returns the places of all columns at any depth, each before its children.
func (s Schema) Places() []Place { return s.appendPlaces(nil, Place{}) }

func (s Schema) appendPlaces(places []Place, parent Place) []Place {
	for i := range s {
		p := parent
		p.Column, p.Path, p.End = &s[i], joinPath(parent.Path, s[i].Name), p.First+max(s[i].Children.Leaves(), 1)
		if !p.Required {
			p.Definition++
		}
		places, parent.First = append(places, p), p.End
		if p.Type == List || p.Type == Map {
			p.Definition, p.Repeated = p.Definition+1, true
		}
		places = p.Children.appendPlaces(places, p)
	}
	return places
}

// NotNull returns the places of the NotNull columns.
func (s Schema) NotNull() []Place {
	return slices.DeleteFunc(s.Places(), func(p Place) bool { return !p.NotNull })
}

// checkNotNull removes the last row and returns ErrRequired if the row has a null in a NotNull column.
func (r *Rows) checkNotNull() error {
	for _, p := range r.notNull {
		cells := r.Leaves[p.First].Cells
		for _, c := range cells[lastRow(cells):] {
			if c.Definition == p.Definition-1 {
				r.DropLast()
				return fmt.Errorf("%w %s", ErrRequired, p.Path)
			}
		}
	}
	return nil
}

// DropLast reverts the last call of Add, which must have added a row.
func (r *Rows) DropLast() {
	for i := range r.Leaves {
		l := &r.Leaves[i]
		l.Cells = l.Cells[:lastRow(l.Cells)]
	}
	for _, m := range r.misses {
		m.count.Values--
	}
	r.Count, r.bytes, r.scanned = r.Count-1, r.bytes[:r.bytesBefore], r.scannedBefore
}

// lastRow returns the index of the first cell of the last row.
func lastRow(cells []Cell) int {
	first := len(cells) - 1
	for cells[first].Repetition != 0 {
		first--
	}
	return first
}
