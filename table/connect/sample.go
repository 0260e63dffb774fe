package connect

import "github.com/firnlog/firn/table/columns"

// Sample accumulates the union of the fields in the row schemas of events. The zero value is ready to use.
type Sample struct {
	fields columns.Schema
	last   *Schema
}

// See adds the schema of an event's row. Call it for older events first.
func (s *Sample) See(event *Event) {
	if event.row != nil && event.row != s.last {
		s.fields, s.last = columns.Unite(s.fields, event.row.toColumn().Children), event.row
	}
}

// Fields returns the union of the fields seen so far, as input for columns.Schema.Merge.
func (s *Sample) Fields() columns.Schema { return s.fields }
