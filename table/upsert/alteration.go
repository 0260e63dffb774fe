package upsert

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/table/columns"
)

// alteration describes the effect on existing rows of an ALTER TABLE in the source database, for which Debezium sends
// no row events.
type alteration struct {
	field string
	// before is the first event after the ALTER TABLE. Only earlier rows are affected; nil means all rows.
	before *place
	// initial is an encoded row with the field's value in earlier rows. It is nil if that value is unknown or fits no
	// column; the field is then marked as uncertain in those rows.
	initial   []byte
	reused    bool // true if earlier rows may hold the value of a dropped column with the same name
	missed    bool // true if the field's initial value is known, but no column can hold it
	unsure    bool // true if a null in an earlier row may be a real NULL in the database
	confirmed bool // true if initial was in doubt at first, so that an earlier run may have marked the field as uncertain
}

// tableAlterations are a source table's alterations that are not yet applied to the Iceberg table's rows.
type tableAlterations struct {
	source string
	list   []alteration
	// unnamed is used instead of list for rows without a firn.source header. Such rows predate the History, so they may
	// already have a field that it considers new.
	unnamed []alteration
}

// isNew reports whether a record is at or after the position at which this run started.
func (c *Changes) isNew(p *place) bool { return p != nil && p.Offset >= c.From[p.Partition] }

func (c *Changes) isNewField(field string) bool { return slices.Contains(c.history.NewFields, field) }

// settleAlterations adds the source table schemas seen in this run to the history. It then derives the alterations to
// apply to the run's own rows (origin.alterations) and to the table's existing rows (c.pending).
func (c *Changes) settleAlterations() {
	slices.SortStableFunc(c.origins.sightings, func(a, b sighting) int { return a.compareProcessing(b.place) })
	for _, field := range c.NewFields {
		if len(c.origins.sightings)+len(c.history.Tables) > 0 && !c.isNewField(field) {
			c.history.NewFields = append(c.history.NewFields, field)
		}
	}
	for _, s := range c.origins.sightings {
		o := &c.origins.list[s.origin]
		if t := c.history.table(o.source); !t.hasSeen(s.place) {
			t.follow(o, s.place, c.isNewField)
		}
	}
	c.settleZeros()
	if c.IgnoreAlterations {
		return
	}
	for i := range c.origins.list {
		if o := &c.origins.list[i]; o.row != nil {
			o.alterations = append(o.alterations, c.alterationsAfter(o)...)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(c.history.Tables)) {
		var list []alteration
		t := c.history.Tables[source]
		if c.isNew(t.Rekeyed) {
			list = append(list, alteration{field: wholeRow, before: t.Rekeyed})
		}
		for _, name := range slices.Sorted(maps.Keys(t.Fields)) {
			if f := t.Fields[name]; c.isNew(f.Added) || c.isNew(f.Zero) {
				list = c.appendAddition(list, name, f, f.Added)
			}
		}
		unnamed := slices.Clone(list)
		for i := range unnamed {
			unnamed[i].unsure = source != "" && !c.isNewField(unnamed[i].field)
		}
		if len(list) > 0 {
			c.pending = append(c.pending, tableAlterations{source, list, unnamed})
		}
	}
}

func (c *Changes) alterationsAfter(o *origin) (list []alteration) {
	t := c.history.table(o.source)
	if key := o.keyForm(); key != "" && key != t.Key {
		list = append(list, alteration{field: wholeRow})
	}
	for _, name := range slices.Sorted(maps.Keys(t.Fields)) {
		if f := t.Fields[name]; !slices.Contains(o.fields, name) {
			list = c.appendAddition(list, name, f, nil)
		} else if f.Reused {
			list = c.appendAddition(list, name, f, f.Added)
		}
	}
	return list
}

// appendAddition appends the alteration for a column that was added to a source table, unless null is already the
// correct value in earlier rows.
func (c *Changes) appendAddition(list []alteration, name string, f *sourceField, before *place) []alteration {
	added := alteration{field: name, before: before, reused: f.Reused, confirmed: f.Zero != nil}
	switch {
	case f.Unknown, f.Serial && f.Zero == nil:
	case f.Declared != nil:
		added.initial = c.rowWith(name, *f.Declared, f.Initial)
		added.missed = added.initial == nil
	case f.Reused:
		added.initial = c.nulls
	default:
		return list
	}
	return append(list, added)
}

// rowWith returns an encoded row in which only the named field is set, or nil if no column can hold the value.
func (c *Changes) rowWith(name string, declared columns.Column, value []byte) []byte {
	schema := c.Columns.Clone()
	for i := range schema {
		schema[i].NotNull = false
	}
	declared.Field, declared.Aliases = name, nil
	rows := columns.NewRows(schema, c.Topic)
	reason := rows.Add(&columns.Record{
		Value:    slices.Concat(columns.AppendString([]byte("{"), []byte(name)), []byte(":"), value, []byte("}")),
		Declared: &columns.Column{Type: columns.Struct, Children: columns.Schema{declared}},
	})
	if reason != nil || len(rows.TakeMisfits()) > 0 {
		return nil
	}
	return c.layout.appendRow(nil, rows)
}

// MissedDefaults calls visit for each field that a source table has gained with a default that no column can hold,
// passing the position of the first event with that field. Call it after the last Add.
func (c *Changes) MissedDefaults(visit func(partition int32, offset int64)) {
	c.settle()
	for _, p := range c.pending {
		for _, a := range p.list {
			if a.missed {
				visit(a.before.Partition, a.before.Offset)
			}
		}
	}
}

// pendingFor returns the alterations that a row of the table may need.
func (c *Changes) pendingFor(old *oldRow) []alteration {
	for _, p := range c.pending {
		if is, known := c.isFrom(p.source, old); is || !known {
			if len(old.source) == 0 {
				return p.unnamed
			}
			return p.list
		}
	}
	return nil
}

// hasReached reports whether the record at p is at or after event.
func (c *Changes) hasReached(p, event place) bool {
	switch {
	case p.Partition != event.Partition:
		return p.compareEvents(event) > 0
	case max(p.Offset, event.Offset) < c.LostEnds[p.Partition] && p.Timestamp != event.Timestamp:
		return p.Timestamp > event.Timestamp
	}
	return p.Offset >= event.Offset
}

// alter applies alterations to a row, and reports whether it has changed. It fills in nulls and marks fields as
// uncertain, but never overwrites a non-null value.
func (c *Changes) alter(v *version, alterations []alteration) (changed bool) {
	for _, a := range alterations {
		switch {
		case a.before != nil && c.hasReached(v.place, *a.before):
		case a.initial == nil:
			changed = v.doubt(a.field) || changed
		case c.layout.agree(v.row, a.initial, a.field):
		case a.unsure && c.layout.agree(v.row, c.nulls, a.field):
			changed = v.doubt(a.field) || changed
		case c.layout.agree(v.row, c.nulls, a.field):
			v.row, changed = c.layout.combine(v.row, a.initial, []string{a.field}), true
			if at := v.indexOf(a.field); at >= 0 && a.confirmed {
				v.absent[at].state = found
			}
		case a.reused:
			changed = v.doubt(a.field) || changed
		}
	}
	return changed
}
