package rewrite

import (
	"cmp"
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/tiering/segment"
)

// Readers filter an object's records using only that object's list of aborted transactions. After a transaction marker
// is lost, adjacent objects' lists disagree about its offset, and may disagree about the outcome. A rewrite must
// therefore not apply one object's entry to another object's records.

// abortedList joins the aborted transaction lists of adjacent objects, with one entry for each transaction.
type abortedList struct {
	all      []segment.AbortedTransaction
	begun    bool
	reaching []int // indexes in all of transactions that extend past the last object added
}

// add adds the aborted transactions of the next object, which covers [base, end). listed must be sorted by first
// offset.
func (l *abortedList) add(base, end int64, listed []segment.AbortedTransaction) {
	before := make(map[int64]int, len(l.reaching))
	for _, at := range l.reaching {
		l.all[at].LastOffset = base - 1
		before[l.all[at].ProducerID] = at
	}
	l.reaching = l.reaching[:0]
	for _, t := range listed {
		at, continues := before[t.ProducerID]
		delete(before, t.ProducerID)
		if continues && t.FirstOffset < base {
			t.FirstOffset = l.all[at].FirstOffset
			l.all[at] = t
		} else {
			if l.begun && !breakage.RestoreAbortsCommitted {
				t.FirstOffset = max(t.FirstOffset, base)
			}
			at, l.all = len(l.all), append(l.all, t)
		}
		if t.LastOffset >= end {
			l.reaching = append(l.reaching, at)
		}
	}
	l.begun = true
}

// byMarker returns the transactions sorted by the offset of their abort marker, as segment.Tail stores them.
func (l *abortedList) byMarker() []segment.AbortedTransaction {
	return slices.SortedFunc(slices.Values(l.all), func(a, b segment.AbortedTransaction) int {
		return cmp.Or(cmp.Compare(a.LastOffset, b.LastOffset), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
}

// ErrUnmarkedAbort is the cause of a DamagedError for an intact object that cannot be merged with the preceding ones,
// because its committed records follow an aborted transaction of the same producer that has no abort marker. A consumer
// drops the producer's records until it sees that marker, so after a merge it would drop the committed records too.
var ErrUnmarkedAbort = errors.New("committed records follow an unmarked aborted transaction of their producer")

// unmarkedAborts is the set of producer ids with an aborted transaction whose abort marker has not been seen yet.
type unmarkedAborts map[int64]bool

// check updates u with the next object's batches and aborted transactions. It returns ErrUnmarkedAbort if merging the
// object would make committed records look aborted.
func (u unmarkedAborts) check(batches []byte, listed []segment.AbortedTransaction) error {
	if len(u) == 0 && len(listed) == 0 {
		return nil
	}
	entries := make([]record.AbortedTransaction, len(listed))
	for i, t := range listed {
		entries[i] = record.AbortedTransaction{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset}
	}
	var alone record.ReadCommitted
	alone.Reset(entries)
	for len(batches) > 0 {
		batch, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		for batches = rest; len(listed) > 0 && listed[0].FirstOffset <= batch.LastOffset(); listed = listed[1:] {
			u[listed[0].ProducerID] = true
		}
		if alone.Visible(batch) && hasTransactionalRecords(batch) && u[batch.ProducerID()] {
			return ErrUnmarkedAbort
		}
		if batch.IsControl() {
			if kind, err := batch.ControlType(); err == nil && kind == record.Abort {
				delete(u, batch.ProducerID())
			}
		}
	}
	for _, t := range listed {
		u[t.ProducerID] = true
	}
	return nil
}

func hasTransactionalRecords(batch record.Batch) bool {
	return batch.IsTransactional() && !batch.IsControl() && batch.Count() > 0
}
