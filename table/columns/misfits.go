package columns

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
)

const (
	// maxMisfits limits the fields whose misfits are counted separately, because JSON can have any number of distinct
	// member names.
	maxMisfits = 100
	// OtherFields is the Misfit.Field under which misfits are counted that are not attributed to a field, for example
	// because maxMisfits fields are already tracked.
	OtherFields = "*"
)

// MisfitKind classifies a Misfit. It is empty for ordinary misfits: values that fit no column, and are stored in the
// column "other".
type MisfitKind string

// The non-empty values of MisfitKind.
const (
	Placeholder MisfitKind = "placeholder" // a row has Debezium's placeholder for an unchanged value
	Unapplied   MisfitKind = "unapplied"   // a change event from the source database was not applied
	Split       MisfitKind = "split"       // a type change has split a field into several columns; Values is 1
	Rekeyed     MisfitKind = "rekeyed"     // upserted keys have a new field instead of an earlier one
	Gap         MisfitKind = "gap"         // an offset was deleted before a managed table had it
)

// Misfit counts the values of a field that did not fit a table's columns, or the source changes that were not
// applied.
type Misfit struct {
	Field  string     `json:"field"`          // a path, such as items[].price
	Type   Type       `json:"type,omitempty"` // the type of the field's column; empty if it has none
	Values int64      `json:"values"`
	Fits   Type       `json:"fits"` // a column type that would hold the values
	Kind   MisfitKind `json:"kind,omitempty"`
	// Advice, if set, replaces the default remedy that is shown to the user for this Kind. It is stored in the table, so
	// it must not quote record contents.
	Advice string `json:"advice,omitempty"`
}

// AddMisfit merges more into list, which is sorted by field, type and kind, and returns the updated list. Once the list
// has maxMisfits entries, new fields without a column are counted under OtherFields.
func AddMisfit(list []Misfit, more Misfit) []Misfit {
	at, found := slices.BinarySearchFunc(list, more, func(a, b Misfit) int {
		return cmp.Or(strings.Compare(a.Field, b.Field), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Kind, b.Kind))
	})
	switch {
	case found:
		list[at].Values += more.Values
		list[at].Fits = widen(list[at].Fits, more.Fits)
		list[at].Advice = cmp.Or(more.Advice, list[at].Advice)
		return list
	case len(list) >= maxMisfits && more.Type == "" && more.Field != OtherFields:
		return AddMisfit(list, Misfit{Field: OtherFields, Values: more.Values, Fits: JSON, Kind: more.Kind})
	}
	return slices.Insert(list, at, more)
}

// widen returns a type for the values of both a and b: Double for Long and Double, String for String and Timestamp, and
// JSON for any other mix. If a is empty, it returns b.
func widen(a, b Type) Type {
	switch low, high := min(a, b), max(a, b); {
	case a == "" || a == b:
		return b
	case low == Double && high == Long:
		return Double
	case low == String && high == Timestamp:
		return String
	}
	return JSON
}

// misfitPlace is the key of a misfit counter. It identifies a column that rejected values or, if lead is set, a member
// of that struct column that has no column of its own.
type misfitPlace struct {
	column *node
	lead   string // the member's JSON prefix: "name":
}

// miss is a pending misfit of the current record. It is added to count only if the record becomes a row.
type miss struct {
	count *Misfit
	kind  Type
}

// TakeMisfits returns and clears the misfit counts, sorted by field. Reset does not clear them.
func (r *Rows) TakeMisfits() (list []Misfit) {
	var counts []Misfit
	for _, count := range r.misfits {
		if count.Values > 0 {
			counts = append(counts, *count)
		}
	}
	clear(r.misfits)
	slices.SortFunc(counts, func(a, b Misfit) int { return strings.Compare(a.Field, b.Field) })
	for _, count := range counts {
		if count.Fits == count.Type { // the type matches but the value does not fit, as when a double would round it
			count.Fits = JSON
		}
		list = AddMisfit(list, count)
	}
	return list
}

// missColumn records a value that does not fit its column.
func (r *Rows) missColumn(column *node, value []byte) {
	if r.needs != nil {
		r.needs.add(column, bytes.TrimSpace(value))
	}
	count := r.misfits[misfitPlace{column: column}]
	if count == nil {
		count = &Misfit{Field: column.path, Type: column.kind, Fits: column.kind}
		r.misfits[misfitPlace{column: column}] = count
	}
	r.misses = append(r.misses, miss{count, typeOfValue(value)})
}

// missMember records the value of a member that has no column.
func (r *Rows) missMember(object *node, lead, value []byte) {
	if !hasData(value) {
		return
	}
	count := r.misfits[misfitPlace{object, string(lead)}]
	if count == nil {
		place, field := misfitPlace{}, OtherFields
		if len(r.misfits) < maxMisfits && len(lead) <= maxNameBytes {
			// Ignore the error: a record with invalid JSON is rejected as a whole.
			_ = json.Unmarshal(bytes.TrimRight(lead, ": \t\r\n"), &field)
			place, field = misfitPlace{object, string(lead)}, joinPath(object.path, field)
		}
		if count = r.misfits[place]; count == nil {
			count = &Misfit{Field: field}
			r.misfits[place] = count
		}
	}
	r.misses = append(r.misses, miss{count, typeOfValue(value)})
}

func (r *Rows) countMisses() {
	for _, m := range r.misses {
		m.count.Values++
		m.count.Fits = widen(m.count.Fits, m.kind)
	}
}

func joinPath(parent, field string) string {
	if parent == "" {
		return field
	}
	return parent + "." + field
}

// typeOfValue returns the type of a scalar, and JSON for other values.
func typeOfValue(value []byte) Type {
	s := scanner{data: value}
	if c := s.peek(); c != '{' && c != '[' && c != 'n' {
		kind, _ := s.scalarType(c)
		return kind
	}
	return JSON
}

// hasData reports whether a value contains a string, a number or a boolean. No type can be inferred from other values,
// such as null or [].
func hasData(value []byte) bool {
	for at := 0; at < len(value); at++ {
		switch c := value[at]; {
		case c == '"':
			end := jsonscan.SkipString(value, at)
			if end == jsonscan.Invalid {
				return true
			}
			if at = jsonscan.SkipSpace(value, end); jsonscan.ByteAt(value, at) != ':' {
				return true
			}
		case c == 't' || c == 'f' || beginsNumber(c):
			return true
		}
	}
	return false
}
