package compaction

import (
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
)

// transactions tracks the transactions of a log while a pass reads it batch by batch. It determines which batches were
// aborted, and which markers have no records left.
type transactions struct {
	aborted  []storage.AbortedTransaction  // the aborted transactions not reached yet, sorted by first offset
	aborting map[int64]*abortedTransaction // the aborted transactions in progress, by producer id
	// Ids of the producers with non-aborted transactional batches since their last marker.
	committed map[int64]struct{}
	partial   bool           // see LogState.Partial
	ended     map[int64]bool // the producers whose first marker has been read, if partial is set
}

type abortedTransaction struct {
	storage.AbortedTransaction
	hasRecords bool // true once a data batch of this transaction has been read
}

// newTransactions returns a tracker for reading a log from startOffset. It ignores the aborted transactions that ended
// before that offset.
func newTransactions(aborted []storage.AbortedTransaction, startOffset int64) *transactions {
	t := &transactions{
		aborting: map[int64]*abortedTransaction{}, committed: map[int64]struct{}{}, ended: map[int64]bool{},
	}
	for _, a := range aborted {
		if a.LastOffset >= startOffset {
			t.aborted = append(t.aborted, a)
		}
	}
	return t
}

// begin moves the aborted transactions that start at or below offset into t.aborting. Each replaces an ended
// transaction of the same producer, which can still be in t.aborting if its marker was removed from the log.
func (t *transactions) begin(offset int64) {
	for len(t.aborted) > 0 && t.aborted[0].FirstOffset <= offset {
		a := t.aborted[0]
		t.aborted = t.aborted[1:]
		if before, ok := t.aborting[a.ProducerID]; !ok || before.LastOffset < a.FirstOffset {
			t.aborting[a.ProducerID] = &abortedTransaction{AbortedTransaction: a}
		}
	}
}

// data processes the next data batch, and reports whether it was aborted.
func (t *transactions) data(b record.Batch) bool {
	t.begin(b.LastOffset())
	if !b.IsTransactional() {
		return false
	}
	if aborting, ok := t.aborting[b.ProducerID()]; ok {
		if b.BaseOffset() <= aborting.LastOffset {
			aborting.hasRecords = true
			return true
		}
		// The aborted transaction ended before this batch, but its marker is no longer in the log.
		delete(t.aborting, b.ProducerID())
	}
	t.committed[b.ProducerID()] = struct{}{}
	return false
}

// marker describes a control batch, for deciding whether to keep it.
type marker struct {
	idle bool // true if no data batch of the marker's transaction remains in the log
	// The transaction index entry to keep with an abort marker whose transaction still has data batches, or nil.
	aborted *storage.AbortedTransaction
}

// control processes the next control batch and ends its producer's transaction. An empty control batch was cleaned by
// an earlier pass, so no records depend on it.
func (t *transactions) control(b record.Batch) (marker, error) {
	t.begin(b.LastOffset())
	if b.Count() == 0 {
		return marker{idle: true}, nil
	}
	kind, err := b.ControlType()
	if err != nil {
		return marker{}, err
	}
	begunElsewhere := t.end(b.ProducerID())
	switch kind {
	case record.Abort:
		aborting, ok := t.aborting[b.ProducerID()]
		// An abort marker can follow records that were uploaded as committed, if their commit marker was then lost.
		_, committed := t.committed[b.ProducerID()]
		delete(t.aborting, b.ProducerID())
		delete(t.committed, b.ProducerID())
		if !ok || !aborting.hasRecords {
			return marker{idle: !committed && !begunElsewhere}, nil
		}
		return marker{aborted: &aborting.AbortedTransaction}, nil
	case record.Commit:
		_, ok := t.committed[b.ProducerID()]
		delete(t.committed, b.ProducerID())
		return marker{idle: !ok && !begunElsewhere}, nil
	}
	return marker{}, nil
}

// end notes a producer's marker, and reports whether its transaction may have records that only another copy holds. A
// reader that continues from that copy needs the marker. Only each producer's first marker can end such a transaction.
func (t *transactions) end(producerID int64) (begunElsewhere bool) {
	if !t.partial || t.ended[producerID] {
		return false
	}
	t.ended[producerID] = true
	return true
}
