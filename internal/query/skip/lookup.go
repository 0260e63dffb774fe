package skip

import (
	"cmp"
	"slices"
	"strings"
)

// The names of terms, as in the topic setting firn.index: KeyTerm, HeaderTerm followed by a header's name, or FieldTerm
// followed by a path.
const (
	KeyTerm    = "key"
	HeaderTerm = "header:"
	FieldTerm  = "value:"
)

// IsField reports whether a term is a field of the value.
func IsField(term string) bool { return strings.HasPrefix(term, FieldTerm) }

// MaxTerms limits the terms of an index and of a lookup. Each costs a hash per record or a request per segment.
const MaxTerms = 8

// Term is an exact value that a record must have as its key or in a header.
type Term struct {
	Name  string
	Value []byte
}

// Lookup asks a partition's index which of the offsets [From, To) have no record with all of the terms for which
// Where is true, apart from transaction markers.
type Lookup struct {
	Terms []Term
	Where *Condition // may be nil
	// DecodedKeys is true if the reader decodes keys that have a schema id before it compares them. The index knows only
	// their stored bytes, so it cannot rule them out.
	DecodedKeys bool
	From, To    int64
}

// IsZero reports whether the lookup asks for nothing that an index could rule out.
func (l Lookup) IsZero() bool { return len(l.Terms) == 0 && l.Where == nil }

// Condition returns Terms and Where as one condition, or nil.
func (l Lookup) Condition() *Condition {
	var all []*Condition
	for _, term := range l.Terms {
		leaf := &Condition{Term: term.Name, Values: [][]byte{term.Value}}
		if l.DecodedKeys && term.Name == KeyTerm {
			leaf.Unsure = 1
		}
		if !IsField(term.Name) { // a field needs Where, whose caller checks the writers
			all = append(all, leaf)
		}
	}
	return AllOf(append(all, l.Where)...)
}

// Answer is the result of a Lookup.
type Answer struct {
	Skips List
	// More is true if the lookup has stopped at offset Next to keep the response short. Another lookup continues there.
	More bool
	Next int64
	// Indexed is true if the topic's firn.index has terms that can decide the lookup.
	Indexed bool
	Fields
}

// Fields is what the indexes that an Answer is based on say about fields.
type Fields struct {
	// Writers are the schemas with which they were built. The answer holds only if each leaf of Lookup.Where whose term is
	// in Used trusts them, or has them among its Distrusted.
	Writers []string `json:"writers,omitempty"`
	Used    []string `json:"used,omitempty"`    // the terms that were looked up
	Present []string `json:"present,omitempty"` // the indexed fields that some record has
}

// Add adds the items of other that f lacks.
func (f *Fields) Add(other Fields) {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	*f = Fields{union(f.Writers, other.Writers), union(f.Used, other.Used), union(f.Present, other.Present)}
}

// Union returns the offsets that are in l or in other.
func (l List) Union(other List) (all List) {
	ranges := slices.Concat(l, other)
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	for _, r := range ranges {
		all = all.Add(r.From, r.To)
	}
	return all
}

// Count returns the number of offsets in [from, to) that are not skipped.
func (l List) Count(from, to int64) (offsets int64) {
	for start, end := range l.Rest(from, to) {
		offsets += end - start
	}
	return offsets
}
