package connect

import "github.com/firnlog/firn/table/columns"

// maxSampleFields bounds the fields of one struct in a Sample. It is far more than get columns.
const maxSampleFields = 10_000

// Sample collects the fields of the schemas of events. The zero value is ready.
type Sample struct {
	root columns.Column
	last *schema
}

// See adds the schema of an event's row. Call it for older events first.
func (s *Sample) See(event *Event) {
	if event.row != nil && event.row != s.last {
		s.root, s.last = unite(s.root, event.row.toColumn()), event.row
	}
}

// Fields returns the fields for columns.Schema.Merge.
func (s *Sample) Fields() columns.Schema { return s.root.Children }

// unite returns a column for the values of both. If there is none, the newer type wins: later records will have it.
func unite(older, newer columns.Column) columns.Column {
	switch {
	case older.Type == columns.Long && newer.Type == columns.Int,
		older.Type == columns.Double && newer.Type == columns.Float:
		return older
	case older.Type != newer.Type:
		return newer
	case older.Type == columns.Decimal:
		both := decimalColumn(max(older.Precision-older.Scale, newer.Precision-newer.Scale), max(older.Scale, newer.Scale))
		if both.Type != columns.Decimal {
			return newer
		}
		older.Precision, older.Scale = both.Precision, both.Scale
	case older.Type == columns.Struct:
		older.Children = uniteFields(older.Children, newer.Children)
	case len(older.Children) > 0:
		last := len(older.Children) - 1
		older.Children[last] = unite(older.Children[last], newer.Children[last])
	}
	return older
}

func uniteFields(older, newer columns.Schema) columns.Schema {
	places := map[string]int{}
	for i := range older {
		places[older[i].Field] = i
	}
	for _, field := range newer {
		if i, known := places[field.Field]; known {
			older[i] = unite(older[i], field)
		} else if len(older) < maxSampleFields {
			older = append(older, field)
		}
	}
	return older
}
