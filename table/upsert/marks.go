package upsert

import (
	"context"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// The headers that firn adds to rows from Debezium events. Unlike columns, they need no change to a table's schema.
const (
	sourceHeader      = "firn.source"      // names the row's source table, as in connect.Event.Source
	placeholderHeader = "firn.placeholder" // names a field that holds Debezium's placeholder for an unavailable value
	uncertainHeader   = "firn.uncertain"   // names a field whose value may differ from the database
)

// wholeRow is the field name that marks a whole row as uncertain: the database may no longer have it under this key.
const wholeRow = "kafka_key"

const (
	placeholderAdvice = "no earlier row had the unchanged large value: set REPLICA IDENTITY FULL on the source table, " +
		"and take an incremental snapshot of the rows with the header " + placeholderHeader
	uncertainAdvice = "the events do not show the value, because the column was renamed or added without a constant " +
		"default, or compaction has removed updates: take an incremental snapshot of the rows with the header " +
		uncertainHeader
	wholeRowAdvice = "the primary key has other columns or types now, or a truncation or a forgotten removal may be " +
		"meant for these rows: take an incremental snapshot or produce the keys again, and delete the rows that keep " +
		"the header " + uncertainHeader
)

// The Parquet definition levels of a header's key and non-null value in the headers column.
const headerKeyLevel, headerValueLevel = 1, 2

// nameSource adds the firn.source header to r, after removing any firn.source, firn.placeholder or firn.uncertain
// headers that the record came with.
func (c *Changes) nameSource(r *columns.Record, source []byte) {
	c.headers = slices.DeleteFunc(append(c.headers[:0], r.Headers...), func(h columns.Header) bool {
		return string(h.Key) == sourceHeader || stateOf(h.Key) != found
	})
	c.headers = append(c.headers, columns.Header{Key: c.sourceHeader, Value: source})
	r.Headers = c.headers
}

func stateOf(header []byte) state {
	switch string(header) {
	case placeholderHeader:
		return placeholder
	case uncertainHeader:
		return uncertain
	}
	return found
}

// readMarks sets old.source and old.absent from the firn.* headers of the row in c.rows.
func (c *Changes) readMarks(old *oldRow) {
	values := c.rows.Leaves[c.layout.headers+1].Cells
	for i, name := range c.rows.Leaves[c.layout.headers].Cells {
		if i >= len(values) {
			return
		}
		if name, value := c.rows.Bytes(name), c.rows.Bytes(values[i]); string(name) == sourceHeader {
			old.source = append(old.source[:0], value...)
		} else if s := stateOf(name); s != found {
			old.absent = append(old.absent, absent{string(value), s, old.place})
		}
	}
}

// mark returns the encoded row with a firn.placeholder or firn.uncertain header for each of fields whose value was not
// found.
func (c *Changes) mark(row []byte, fields []absent) []byte {
	if !slices.ContainsFunc(fields, func(a absent) bool { return a.state != found }) {
		return row
	}
	defer c.rows.Reset()
	c.layout.put(c.rows, row)
	names, values := &c.rows.Leaves[c.layout.headers], &c.rows.Leaves[c.layout.headers+1]
	if names.Cells[0].Definition < headerKeyLevel {
		names.Cells, values.Cells = names.Cells[:0], values.Cells[:0]
	}
	add := func(leaf *columns.Leaf, text string, level uint8) {
		leaf.Cells = append(leaf.Cells, columns.Cell{
			Bits: c.rows.Keep([]byte(text)), Repetition: uint8(min(len(leaf.Cells), 1)), Definition: level,
		})
	}
	for _, a := range fields {
		switch a.state {
		case found:
			continue
		case uncertain:
			add(names, uncertainHeader, headerKeyLevel)
		default:
			add(names, placeholderHeader, headerKeyLevel)
		}
		add(values, a.field, headerValueLevel)
	}
	return c.layout.appendRow(row[:0], c.rows)
}

// unmarkFound removes the firn.placeholder and firn.uncertain headers from a.old for the fields whose values are now
// known, and subtracts them from the misfit counts.
func (a *attempt) unmarkFound(marks []absent) {
	for _, mark := range marks {
		if mark.state != found {
			continue
		}
		a.layout.put(a.rows, a.old.row)
		names, values := &a.rows.Leaves[a.layout.headers], &a.rows.Leaves[a.layout.headers+1]
		for i := len(names.Cells) - 1; i >= 0; i-- {
			if s := stateOf(a.rows.Bytes(names.Cells[i])); s != found && string(a.rows.Bytes(values.Cells[i])) == mark.field {
				names.Cells, values.Cells = slices.Delete(names.Cells, i, i+1), slices.Delete(values.Cells, i, i+1)
				a.Cleared = countMarks(a.Cleared, []absent{{field: mark.field, state: s}}, -1)
			}
		}
		a.old.row = a.layout.appendRow(a.old.row[:0], a.rows)
		a.rows.Reset()
	}
}

// ClearedBy counts the firn.placeholder and firn.uncertain headers in the rows of file for which removes returns true.
// It returns them as negative misfit counts, as in Result.Cleared.
func ClearedBy(ctx context.Context, table *iceberg.Table, file *iceberg.DataFile, headers columns.Column,
	removes func(row int64) bool,
) (cleared []columns.Misfit, _ error) {
	schema := columns.Schema{headers}
	r, err := rewrite.Open(ctx, table.Storage, file, schema)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	c := &Changes{layout: newLayout(schema), rows: columns.NewRows(schema, "")}
	for row := range file.Rows {
		if !r.Has(0) || !removes(row) {
			continue
		}
		if err := r.Read(row, 0, len(c.rows.Leaves), c.rows); err != nil {
			return nil, err
		}
		var old oldRow
		c.readMarks(&old)
		c.rows.Reset()
		cleared = countMarks(cleared, old.absent, -1)
	}
	return cleared, nil
}

// countMarks adds values, which may be negative, to the misfit count in list of each field whose state is not "found".
func countMarks(list []columns.Misfit, fields []absent, values int64) []columns.Misfit {
	for _, a := range fields {
		m := columns.Misfit{Field: a.field, Values: values, Kind: columns.Unapplied, Advice: uncertainAdvice}
		switch {
		case a.state == found:
			continue
		case a.state != uncertain:
			m.Kind, m.Advice = columns.Placeholder, placeholderAdvice
		case a.field == wholeRow:
			m.Advice = wholeRowAdvice
		}
		list = columns.AddMisfit(list, m)
	}
	return list
}
