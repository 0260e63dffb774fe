package upsert

import (
	"slices"

	"github.com/firnlog/firn/table/columns"
)

// seeZeros records which of the possible PostgreSQL serial columns in o.serials are 0 in the row in c.rows. A sequence
// starts at 1, so a 0 shows that the column is not a serial.
func (c *Changes) seeZeros(o *origin, at place) {
	for i := range o.serials {
		if s := &o.serials[i]; s.zero == nil && slices.ContainsFunc(c.layout.fields[s.field], c.isZero) {
			s.zero = new(at)
		}
	}
}

// serialField is a field for which connect.Field.MayBeSerial is true. zero is an event of this run in which the field
// is 0, or nil.
type serialField struct {
	field string
	zero  *place
}

func (c *Changes) isZero(leaf int) bool {
	return !c.layout.isBytes[leaf] && slices.ContainsFunc(c.rows.Leaves[leaf].Cells, func(cell columns.Cell) bool {
		return cell.Definition > 0 && cell.Bits == 0
	})
}

func (c *Changes) settleZeros() {
	for _, o := range c.origins.list {
		for _, s := range o.serials {
			if f := c.history.table(o.source).Fields[s.field]; f != nil && f.Serial && f.Zero == nil &&
				!precedes(s.zero, f.Added) {
				f.Zero = s.zero
			}
		}
	}
}
