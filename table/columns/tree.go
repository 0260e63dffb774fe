package columns

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

// maxSourceFields limits the number of fields that one record schema expands to. The expansion can be exponential, if
// each level uses a nested type twice. The limit is well above the column limit.
const maxSourceFields = 10_000

// SourceType is a type in the schema that a record value was written with. It may be recursive.
type SourceType struct {
	Type             Type // JSON if values have various types; empty if it needs no column
	Short            bool // true for a String with few distinct values, such as an enum
	Precision, Scale int  // for a Decimal; may exceed what any column can hold
	// True for an integer Decimal, which AppendJSON writes as a number like narrower integers, not as a string.
	Integer bool
	Unit    time.Duration // the unit of a date or time value
	Members []Member      // set for a Struct
	Element *SourceType   // the element type of a List, or the value type of a Map
	// Tag is the branch name of a Struct in an Avro union with several record branches, and otherwise empty. If it is set,
	// AppendJSON wraps the value in an object with Tag as its only key.
	Tag string
}

// Member is a field of a SourceType.
type Member struct {
	Name    string
	Aliases []string         // its former names
	Numbers map[string]int32 // Protobuf field numbers; see Column.Numbers
	Origins []uint64         // Avro field identifiers; see Column.Origins
	Type    *SourceType
}

// Fields converts the members of a struct type to unnamed columns, the input of Unite and Schema.Merge. Recursive and
// too deeply nested types become JSON columns.
func (t *SourceType) Fields() Schema {
	room := maxSourceFields
	if fields := t.column(nil, &room, maxDeclaredDepth).Children; room > 0 {
		return fields
	}
	return t.column(nil, new(maxSourceFields), maxDepth).Children
}

func (t *SourceType) column(parents []*SourceType, room *int, depth int) Column {
	switch {
	case t.Type == Decimal:
		return DecimalOf(t.Precision-t.Scale, t.Scale)
	case t.Type != Struct && t.Element == nil:
		return Column{Type: cmp.Or(t.Type, JSON), Short: t.Short}
	case *room <= 0 || len(parents) > depth || slices.Contains(parents, t):
		return Column{Type: JSON}
	case t.Type == List:
		return ListOf(t.Element.column(append(parents, t), room, depth))
	case t.Type == Map:
		return MapOf(t.Element.column(append(parents, t), room, depth))
	}
	column := Column{Type: JSON} // a struct without members stays JSON, because Parquet has no empty struct
	for _, member := range t.Members {
		*room--
		if member.Type.Type != "" {
			column.Type = Struct
			column.Children = append(column.Children, member.identify(member.Type.column(append(parents, t), room, depth)))
		}
	}
	column.Children = Unite(nil, column.Children) // Unite drops aliases that are other members' names
	return column
}

// identify returns column with the member's name, aliases, Protobuf numbers and Avro origins.
func (m Member) identify(column Column) Column {
	column.Field, column.Numbers, column.Origins = m.Name, m.Numbers, slices.Clip(m.Origins)
	if len(m.Aliases) > 0 {
		column.Aliases = append([]string{m.Name}, m.Aliases...)
	}
	return column
}

// Tree is a record value decoded from a binary format, such as Avro or Protobuf. Its memory is reused for the next
// value.
type Tree struct {
	Data  []Datum // all nodes of the tree; Data[0] is the root
	Bytes []byte

	entries []int
}

// Datum is one value in a Tree. The zero value is null.
//
// For a number, Bits is encoded as in a Cell, and for a date or time it is a count of the type's Unit. For a String
// (UTF-8), a Binary or a Decimal (big-endian two's complement), it is a Span. For a Struct it is the index of the first
// member, which the other members follow. For a List or a Map it starts as 0 and is maintained by Link.
type Datum struct {
	Type *SourceType
	Bits uint64
	next int // the index of the next list element or map entry, or 0
}

// Span returns the Datum.Bits value that refers to Tree.Bytes[start:end].
func Span(start, end int) uint64 { return uint64(start)<<32 | uint64(end) }

// Grow appends count null datums to t.Data, and returns the index of the first.
func (t *Tree) Grow(count int) (first int) {
	first = len(t.Data)
	t.Data = slices.Grow(t.Data, count)[:first+count]
	clear(t.Data[first:])
	return first
}

// Set sets the type and bits of t.Data[at]. If the datum is a list element, it stays linked in its list.
func (t *Tree) Set(at int, kind *SourceType, bits uint64) {
	d := &t.Data[at]
	d.Type, d.Bits = kind, bits
}

// Content returns the bytes of a String, a Binary or a Decimal.
func (t *Tree) Content(at int) []byte { return t.Bytes[t.Data[at].Bits>>32 : uint32(t.Data[at].Bits)] }

// Link appends an element to a list, or an entry to a map. Both arguments are indexes into t.Data. For a map, element
// is the String key, and the value is at element+1.
func (t *Tree) Link(list, element int) {
	first := t.First(list)
	if first == 0 {
		first = element
	} else {
		t.Data[uint32(t.Data[list].Bits)].next = element
	}
	t.Data[list].Bits, t.Data[element].next = Span(first, element), 0
}

// First returns the index of the first element of a list or entry of a map, or 0 if it is empty.
func (t *Tree) First(list int) int { return int(t.Data[list].Bits >> 32) }

// Next returns the index of the list element or map entry that follows element, or 0 at the end.
func (t *Tree) Next(element int) int { return t.Data[element].next }

// Member returns the index of a member of a struct, or 0 if it is missing or null.
func (t *Tree) Member(at int, name string) int {
	d := t.Data[at]
	for i := range d.Type.Members {
		if member := int(d.Bits) + i; d.Type.Members[i].Name == name && t.Data[member].Type != nil {
			return member
		}
	}
	return 0
}

// SortEntries sorts a map by key, and keeps the last entry of each key: readers reject a map with duplicate keys.
func (t *Tree) SortEntries(at int) {
	t.entries = t.entries[:0]
	for entry := t.First(at); entry != 0; entry = t.Next(entry) {
		t.entries = append(t.entries, entry)
	}
	slices.SortFunc(t.entries, func(a, b int) int { return cmp.Or(bytes.Compare(t.Content(a), t.Content(b)), b-a) })
	t.Data[at].Bits = 0
	for i, entry := range t.entries {
		if i == 0 || !bytes.Equal(t.Content(entry), t.Content(t.entries[i-1])) {
			t.Link(at, entry)
		}
	}
}
