package connect

import (
	"slices"
	"time"

	"github.com/firnlog/firn/table/columns"
)

// DecodeTree is like Decode, for a tombstone or a record whose value is already decoded into record.Tree. For a
// Debezium event, it replaces the tree's root with the "after" row. The key is left unchanged.
func (d *Decoder) DecodeTree(record *columns.Record) (*Event, error) {
	e, t := d.begin(record), record.Tree
	if !d.Debezium || t == nil {
		return e, nil
	}
	processed := func(name string, unit time.Duration) {
		if at := t.Member(0, name); at != 0 && t.Data[at].Type.Type == columns.Long {
			e.Processed = max(e.Processed, int64(t.Data[at].Bits)*int64(unit))
		}
	}
	processed("ts_ms", time.Millisecond)
	processed("ts_us", time.Microsecond)
	processed("ts_ns", time.Nanosecond)
	if source := t.Member(0, "source"); source != 0 {
		e.readTreeSource(t, source)
	}
	op, after := t.Member(0, "op"), t.Member(0, "after")
	if op == 0 {
		return nil, errNoEvent
	}
	d.plain = t.AppendJSON(d.plain[:0], op)
	switch setsRow, err := e.apply(d.plain); {
	case slices.ContainsFunc(t.Data[0].Type.Members, isTextAfter):
		return nil, errTextAfter
	case !setsRow:
		e.Record.Value, e.Record.Tree = nil, nil
		return e, err
	case after == 0 || t.Data[after].Type.Type != columns.Struct:
		return nil, errNoAfter
	}
	row := t.Data[after]
	t.Set(0, row.Type, row.Bits)
	for i := range row.Type.Members {
		if d.hasPlaceholder(t, int(row.Bits)+i) {
			e.Unavailable = append(e.Unavailable, row.Type.Members[i].Name)
		}
	}
	return e, nil
}

func isTextAfter(m columns.Member) bool { return m.Name == "after" && m.Type.Type == columns.String }

func (d *Decoder) hasPlaceholder(t *columns.Tree, at int) bool {
	switch kind := t.Data[at].Type; {
	case kind == nil:
		return false
	case kind.Type == columns.String || kind.Type == columns.Binary:
		if size := len(t.Content(at)); size < len(placeholder)-len(`""`) || size > maxPlaceholderBytes {
			return false
		}
	case kind.Element == nil:
		return false
	}
	d.plain = t.AppendJSON(d.plain[:0], at)
	return isPlaceholder(d.plain)
}
