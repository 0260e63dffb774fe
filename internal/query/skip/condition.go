package skip

import (
	"context"
	"iter"
	"slices"
)

// Condition is true of every record that a search can match: all of its parts are, or any of them is, or the record has
// one of Values for Term. Lookups carry it as JSON.
type Condition struct {
	All []*Condition `json:"all,omitempty"`
	Any []*Condition `json:"any,omitempty"`

	Term   string   `json:"term,omitempty"`   // as in firn.index
	Values [][]byte `json:"values,omitempty"` // canonical, as internal/query/term defines it
	// Unsure has the term.Traits of a field with which a block must be read. For the key, it is not 0 if the reader
	// decodes keys that have a schema id.
	Unsure byte `json:"unsure,omitempty"`
	// Distrusted lists the writers, as schema.Registry.Writer names them, whose blocks must be read.
	Distrusted []string `json:"distrusted,omitempty"`

	// Trusts reports whether the search sees the field of a writer's records as it was written. Only fields have it.
	Trusts func(ctx context.Context, writer string) bool `json:"-"`
	// Found, if set, is told that some indexed record has the field, or that none of those that were ruled out has it.
	Found func(exists bool) `json:"-"`
}

// Leaves yields the parts that have a Term. c may be nil.
func (c *Condition) Leaves() iter.Seq[*Condition] {
	return func(yield func(*Condition) bool) { c.each(yield) }
}

func (c *Condition) each(yield func(*Condition) bool) (more bool) {
	if c == nil {
		return true
	}
	if c.Term != "" {
		return yield(c)
	}
	return !slices.ContainsFunc(slices.Concat(c.All, c.Any), func(part *Condition) bool { return !part.each(yield) })
}

// Within returns a copy of the part of c that an index with the given terms can decide, or nil if there is none.
func (c *Condition) Within(terms []string) *Condition {
	if c == nil || c.Term != "" && !slices.Contains(terms, c.Term) {
		return nil
	}
	if c.Term != "" {
		leaf := *c
		leaf.All, leaf.Any, leaf.Distrusted = nil, nil, slices.Clip(c.Distrusted)
		return &leaf
	}
	var all, some []*Condition
	for _, part := range c.All {
		all = append(all, part.Within(terms))
	}
	for _, part := range c.Any {
		some = append(some, part.Within(terms))
	}
	return AllOf(append(all, AnyOf(some...))...)
}

// AllOf joins conditions with &&. nil stands for one that can be true of any record.
func AllOf(parts ...*Condition) *Condition {
	switch parts = slices.DeleteFunc(parts, func(part *Condition) bool { return part == nil }); len(parts) {
	case 0:
		return nil
	case 1:
		return parts[0]
	}
	return &Condition{All: parts}
}

// AnyOf joins conditions with ||. nil stands for one that can be true of any record.
func AnyOf(parts ...*Condition) *Condition {
	switch {
	case len(parts) == 0 || slices.Contains(parts, nil):
		return nil
	case len(parts) == 1:
		return parts[0]
	}
	return &Condition{Any: parts}
}

// Terms returns the term of each leaf.
func (c *Condition) Terms() (terms []string) {
	for leaf := range c.Leaves() {
		terms = append(terms, leaf.Term)
	}
	return terms
}
