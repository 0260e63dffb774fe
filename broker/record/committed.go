package record

import (
	"cmp"
	"slices"
)

// AbortedTransaction is an entry of the list of aborted transactions in a Fetch response.
type AbortedTransaction struct{ ProducerID, FirstOffset int64 }

// ReadCommitted filters the batches of one Fetch response like a consumer with isolation.level=read_committed. An
// aborted transaction lasts from its first offset to its marker. The zero value treats no transaction as aborted.
type ReadCommitted struct {
	ahead []AbortedTransaction // aborted transactions not reached yet, sorted by first offset
	open  map[int64]bool       // producers inside an aborted transaction
}

// Reset prepares the filter for a new response. It sorts aborted in place, and retains the slice.
func (f *ReadCommitted) Reset(aborted []AbortedTransaction) {
	slices.SortFunc(aborted, func(a, b AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	f.ahead = aborted
	clear(f.open)
}

// Visible reports whether a batch is a data batch outside any aborted transaction. It must see every batch, in order.
func (f *ReadCommitted) Visible(batch Batch) bool {
	for ; len(f.ahead) > 0 && f.ahead[0].FirstOffset <= batch.LastOffset(); f.ahead = f.ahead[1:] {
		if f.open == nil {
			f.open = map[int64]bool{}
		}
		f.open[f.ahead[0].ProducerID] = true
	}
	if !batch.IsControl() {
		return !batch.IsTransactional() || !f.open[batch.ProducerID()]
	}
	// Compaction leaves empty control batches. They end no transaction, as in Kafka's consumer.
	if kind, err := batch.ControlType(); err == nil && kind == Abort {
		delete(f.open, batch.ProducerID())
	}
	return false
}
