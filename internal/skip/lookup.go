package skip

import (
	"cmp"
	"slices"
)

// The names of terms, as in the topic setting firn.index: KeyTerm, or HeaderTerm followed by a header's name.
const (
	KeyTerm    = "key"
	HeaderTerm = "header:"
)

// MaxTerms limits the terms of an index and of a lookup. Each costs a hash per record or a request per segment.
const MaxTerms = 8

// Term is an exact value that a record must have as its key or in a header.
type Term struct {
	Name  string
	Value []byte
}

// Lookup asks a partition's index which of the offsets [From, To) have no record with all of the terms, apart from
// transaction markers.
type Lookup struct {
	Terms []Term
	// DecodedKeys is true if the reader decodes keys that have a schema id before it compares them. The index knows only
	// their stored bytes, so it cannot rule them out.
	DecodedKeys bool
	From, To    int64
}

// Answer is the result of a Lookup.
type Answer struct {
	Skips List
	// More is true if the lookup has stopped at offset Next to keep the response short. Another lookup continues there.
	More bool
	Next int64
	// Indexed is true if the topic's firn.index has one of the terms.
	Indexed bool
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
