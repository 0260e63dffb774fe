package where

import (
	"errors"
	"slices"
	"strings"
)

// Plus returns the sum of two counts.
func (c Counts) Plus(d Counts) Counts {
	return Counts{c.Records + d.Records, c.Missing + d.Missing, c.TypeErrors + d.TypeErrors, c.Undecodable + d.Undecodable}
}

// Minus returns what c has counted since it was d.
func (c Counts) Minus(d Counts) Counts {
	return Counts{c.Records - d.Records, c.Missing - d.Missing, c.TypeErrors - d.TypeErrors, c.Undecodable - d.Undecodable}
}

// Findings carry what an expression has met from one page of a search to the next. They hold no content of records.
type Findings struct {
	Counts
	Tried, Seen []int     // indexes of the fields that the user has named
	First       [2]string // as in Evaluator.first
}

// Review adds a page to the findings of the earlier pages, and returns the Problems of them all. page counts the
// records that no later page evaluates again.
func (e *Evaluator) Review(earlier Findings, page Counts) (all Findings, problems []string) {
	const maxErrorBytes = 500
	whole := *e
	whole.counts, whole.usages = earlier.Plus(page), nil
	for _, use := range e.usages {
		whole.usages = append(whole.usages, new(*use))
	}
	for i, use := range whole.usages {
		if use.tried = use.tried || slices.Contains(earlier.Tried, i); use.tried {
			all.Tried = append(all.Tried, i)
		}
		if use.seen = use.seen || slices.Contains(earlier.Seen, i); use.seen {
			all.Seen = append(all.Seen, i)
		}
	}
	for i, count := range [...]int64{whole.counts.TypeErrors, whole.counts.Undecodable} {
		if earlier.First[i] != "" {
			whole.first[i] = errors.New(earlier.First[i])
		}
		if count > 0 && whole.first[i] != nil {
			text := whole.first[i].Error()
			all.First[i] = strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "")
		}
	}
	all.Counts = whole.counts
	return all, whole.Problems()
}
