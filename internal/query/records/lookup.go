package records

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/skip"
)

// Index looks up times, keys and headers in one partition.
type Index interface {
	TimeIndex
	// Lookup asks the indexes of the remote segments. A source without them rules out nothing.
	Lookup(ctx context.Context, lookup skip.Lookup) (skip.Answer, error)
}

// Lookup returns the filter's exact key and headers as a lookup without a range. decodedKeys says whether the reader
// decodes keys that have a schema id before it applies the filter.
func (f *Filter) Lookup(decodedKeys bool) skip.Lookup {
	lookup := skip.Lookup{DecodedKeys: decodedKeys}
	if f.ExactKey != nil {
		lookup.Terms = append(lookup.Terms, skip.Term{Name: skip.KeyTerm, Value: f.ExactKey})
	}
	for _, header := range f.ExactHeaders {
		lookup.Terms = append(lookup.Terms, skip.Term{Name: skip.HeaderTerm + header.Key, Value: header.Value})
	}
	lookup.Terms = lookup.Terms[:min(len(lookup.Terms), skip.MaxTerms)] // the filter checks the others
	return lookup
}

// Narrow adds the offsets in [from, to) that have no record with the lookup's terms, according to the index.
func (s *Skips) Narrow(ctx context.Context, index Index, lookup skip.Lookup, from, to int64) error {
	if lookup.IsZero() {
		return nil
	}
	var found skip.List
	lookup.Where = lookup.Where.Within(lookup.Where.Terms()) // a copy, because partitions share the original
	lookup.From, lookup.To = s.Trim(from, to)
	for more := lookup.From < lookup.To; more; {
		answer, err := index.Lookup(ctx, lookup)
		if err != nil {
			return err
		}
		if !accept(ctx, lookup.Where, answer) {
			continue
		}
		found, s.Scope.Indexed = append(found, answer.Skips...), s.Scope.Indexed || answer.Indexed
		more, lookup.From = answer.More && answer.Next > lookup.From, answer.Next
	}
	s.Scope.Offsets = s.Count(from, to)
	s.List = s.Union(found)
	s.Scope.Left = s.Count(from, to)
	return nil
}

// accept reports whether an answer holds for a condition. If not, it adds the writers that are the reason to the
// condition, with which the lookup must be repeated.
func accept(ctx context.Context, where *skip.Condition, answer skip.Answer) (holds bool) {
	holds = true
	for leaf := range where.Leaves() {
		if !slices.Contains(answer.Used, leaf.Term) || leaf.Trusts == nil {
			continue
		}
		// With a schema, a search may see a field that no record was written with.
		exists := slices.Contains(answer.Present, leaf.Term)
		if leaf.Found != nil && (exists || len(answer.Skips) > 0 && len(answer.Writers) == 0) {
			leaf.Found(exists)
		}
		for _, writer := range answer.Writers {
			if !slices.Contains(leaf.Distrusted, writer) && !leaf.Trusts(ctx, writer) {
				leaf.Distrusted, holds = append(leaf.Distrusted, writer), false
			}
		}
	}
	return holds
}

// Scope says how much a search for exact values must scan.
type Scope struct {
	Offsets int64 // in the range and the time window of the search
	Left    int64 // those that the index does not rule out
	Indexed bool  // firn.index has one of the terms
}

// Add adds another partition's scope.
func (s *Scope) Add(other Scope) {
	s.Offsets, s.Left, s.Indexed = s.Offsets+other.Offsets, s.Left+other.Left, s.Indexed || other.Indexed
}

// longScan is the number of offsets from which a search in a topic without an index is worth a note.
const longScan = 1_000_000

// Note describes the scope to the user. It returns "" for a short scan of a topic without an index.
func (s Scope) Note() string {
	switch offsets := human.Count(s.Offsets, "offset"); {
	case s.Left < s.Offsets:
		return fmt.Sprintf("scanning %d of %s; the index rules out the others", s.Left, offsets)
	case s.Indexed && s.Offsets > 0:
		return "scanning all " + offsets + "; the index rules out none"
	case s.Offsets >= longScan:
		return "scanning all " + offsets + "; no index covers them (see the topic setting firn.index)"
	}
	return ""
}
