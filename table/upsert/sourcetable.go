package upsert

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/firnlog/firn/table/columns"
)

// maxHistoryFields limits the total fields in History.Tables, to keep it within a few MiB. Beyond that, the source
// tables that changed least recently are dropped.
const maxHistoryFields = 100_000

// sourceTable describes a table in the source database, as inferred from the schemas of its Debezium events.
type sourceTable struct {
	Fields    map[string]*sourceField `json:"fields,omitempty"`
	Key       string                  `json:"key,omitempty"` // the primary key's signature; see origin.keyForm
	Changed   place                   `json:"changed"`       // the first event with these fields and this key
	Rekeyed   *place                  `json:"rekeyed,omitempty"`
	Truncated *place                  `json:"truncated,omitempty"`
}

// sourceField is a column of a sourceTable.
type sourceField struct {
	Type  columns.Type `json:"type"`
	Added *place       `json:"added,omitempty"` // the first event with this column; nil if the table had it from the start
	// Initial is the column's value in rows that existed before it was added, and Declared is that value's type. Both are
	// nil if the value is null or Unknown is set.
	Initial  json.RawMessage `json:"initial,omitempty"`
	Declared *columns.Column `json:"declared,omitempty"`
	Unknown  bool            `json:"unknown,omitempty"`
	Dropped  bool            `json:"dropped,omitempty"`
	Reused   bool            `json:"reused,omitempty"` // true if a dropped column had the same name
	// Serial is true if the column may be a PostgreSQL serial, whose earlier rows have sequence values instead of Initial.
	// Zero is an event in which the column is 0, which rules that out.
	Serial bool   `json:"serial,omitempty"`
	Zero   *place `json:"zero,omitempty"`
}

func (h *History) table(source string) *sourceTable {
	if h.Tables[source] == nil {
		h.Tables[source] = &sourceTable{}
	}
	return h.Tables[source]
}

func (h *History) trimTables() {
	room := maxHistoryFields
	for _, source := range slices.SortedFunc(maps.Keys(h.Tables), func(a, b string) int {
		return cmp.Or(h.Tables[b].Changed.compareTime(h.Tables[a].Changed), cmp.Compare(a, b))
	}) {
		if room -= 1 + len(h.Tables[source].Fields); room < 0 {
			delete(h.Tables, source)
			h.NewFields = nil // the forgotten table's rows may have these fields
		}
	}
}

// hasSeen reports whether the event is at or before t.Changed, so that t already reflects its schema. It compares times
// as well as offsets, because a log that has lost records reuses their offsets.
func (t *sourceTable) hasSeen(at place) bool {
	return t.Fields != nil && at.compareEvents(t.Changed) <= 0 && at.compareProcessing(t.Changed) <= 0
}

// follow updates t to the row and key schemas of an event, recording added and dropped columns and key changes. For a
// table's first event, isNew reports whether existing rows lack a field.
func (t *sourceTable) follow(o *origin, at place, isNew func(field string) bool) {
	first := t.Fields == nil
	if first {
		t.Fields = map[string]*sourceField{}
	}
	if key := o.keyForm(); key != "" && key != t.Key {
		if t.Key != "" {
			t.Rekeyed = &at
		}
		t.Key, t.Changed = key, at
	}
	dropped := map[columns.Type]bool{}
	for name, f := range t.Fields {
		if !f.Dropped && !slices.Contains(o.fields, name) {
			*f, dropped[f.Type], t.Changed = sourceField{Type: f.Type, Dropped: true}, true, at
		}
	}
	for i, name := range o.fields {
		described, before := &o.row.Fields[i], t.Fields[name]
		if before != nil && !before.Dropped {
			before.Type = described.Column.Type
			continue
		}
		f := &sourceField{Type: described.Column.Type, Reused: before != nil}
		initial, known := described.Initial()
		// A rename looks like a drop plus an add, so the initial value is unknown if a column of the same type was just
		// dropped.
		if f.Unknown = !known || dropped[f.Type]; !f.Unknown && initial != nil {
			f.Initial, f.Declared = initial, &described.Column
		}
		if !first || isNew(name) {
			f.Added, f.Serial = &at, len(o.serials) > 0 && described.MayBeSerial()
		}
		t.Fields[name], t.Changed = f, at
	}
}
