package upsert

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// maxSightings limits the schema switches recorded in origins.sightings to about 5 MiB. Beyond it, only the first use
// of a schema is recorded, because schemas that alternate so often have no meaningful order.
const maxSightings = 100_000

// originID identifies a Debezium source table together with one version of its row and key schemas.
type originID struct {
	source   string
	row, key *connect.Shape
}

// origin holds the state shared by all rows from one source table with the same row and key schemas.
type origin struct {
	originID
	fields  []string // for each of row.Fields, the field name by which the table's columns know it
	serials []serialField
	routed  bool // true if the record keys name the source table; see connect.IsRouted

	// Changes.settle sets truncations and alterations after all records are added.
	truncations []place
	alterations []alteration
}

// sighting is a record at which a source table first appears in a partition or switches to different schemas. origin is
// an index into origins.list.
type sighting struct {
	place
	origin int
}

// origins holds every combination of source table and schemas that a run has seen.
type origins struct {
	list      []origin
	sightings []sighting

	index    map[originID]int
	previous map[string]sighting // the last sighting of each source table
	last     sighting
}

// see returns the index in s.list of the event's source table and schemas, adding them if they are new. The event must
// have a row.
func (s *origins) see(event *connect.Event, at place, rows *columns.Rows) int {
	if len(s.list) > 0 && s.last.Partition == at.Partition {
		if o := &s.list[s.last.origin]; o.row == event.Row && o.key == event.Key && o.source == string(event.Source) {
			return s.last.origin
		}
	}
	id := originID{string(event.Source), event.Row, event.Key}
	index, known := s.index[id]
	if !known {
		o := origin{originID: id, routed: len(id.source) > 0 && connect.IsRouted(event.Record.Key)}
		for i := 0; id.row != nil && i < len(id.row.Fields); i++ {
			o.fields = append(o.fields, rows.FieldOf(&event.Record, id.row.Fields[i].Column.Field))
			if event.LSN != 0 && id.row.Fields[i].MayBeSerial() {
				o.serials = append(o.serials, serialField{field: o.fields[i]})
			}
		}
		index = len(s.list)
		s.list, s.index[id] = append(s.list, o), index
	}
	s.last = sighting{at, index}
	before, continues := s.previous[id.source]
	continues = continues && before.Partition == at.Partition
	if id.row == nil || continues && before.origin == index || known && len(s.sightings) >= maxSightings {
		return index
	}
	// Clamp the times, so that sorting the sightings by time preserves their offset order.
	if continues && at.compareProcessing(before.place) < 0 {
		s.last.Timestamp, s.last.Processed = before.Timestamp, before.Processed
	}
	s.sightings, s.previous[id.source] = append(s.sightings, s.last), s.last
	return index
}

// keyForm returns a signature of the primary key's fields and types, as far as they affect the key's JSON text. It is
// empty if they are not known.
func (o *origin) keyForm() string {
	var fields []string
	for i := 0; o.key != nil && i < len(o.key.Fields); i++ {
		c := o.key.Fields[i].Column
		if c.Type == columns.Int {
			c.Type = columns.Long
		}
		if o.key.Fields[i].Required {
			fields = append(fields, fmt.Sprintf("%s:%s:%d", c.Field, c.Type, c.Scale))
		}
	}
	slices.Sort(fields)
	return strings.Join(fields, ",")
}
