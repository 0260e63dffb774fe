package rowfile

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
)

// Doubt counts the values or rows of an input that were ambiguous and may have been misread.
type Doubt struct {
	Column string `json:"column,omitempty"`
	Reason string `json:"reason"` // describes the ambiguity and how to resolve it
	Count  int64  `json:"count"`
}

// doubt is a Doubt whose count can be updated concurrently.
type doubt struct {
	column, reason string
	count          atomic.Int64
}

// count adds n to a doubt's count. The first time, it also records a warning with the text from example and the doubt's
// reason. Rows from Peek are not counted, because they are decoded again later.
func (r *Reader) count(p *Piece, d *doubt, n int64, example func() string) {
	if p != nil && p.peeked || d.count.Add(n) > n {
		return
	}
	r.note(example() + ": " + d.reason)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.doubts = append(r.doubts, d)
}

// Doubts returns the ambiguities found in the rows decoded so far, sorted by column and reason.
func (r *Reader) Doubts() []Doubt {
	r.mu.Lock()
	defer r.mu.Unlock()
	doubts := make([]Doubt, len(r.doubts))
	for i, d := range r.doubts {
		doubts[i] = Doubt{Column: d.column, Reason: d.reason, Count: d.count.Load()}
	}
	slices.SortFunc(doubts, func(a, b Doubt) int {
		return cmp.Or(strings.Compare(a.Column, b.Column), strings.Compare(a.Reason, b.Reason))
	})
	return doubts
}
