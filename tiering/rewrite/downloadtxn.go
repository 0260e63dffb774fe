package rewrite

import (
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/tiering/segment"
)

// outcomes keeps the outcomes of downloaded transactions. The local cleaner takes a transaction whose records are only
// in the bucket for one without records: it removes the entry from the transaction index, and later the marker. The
// downloaded batches must then need neither.
type outcomes struct {
	compacted bool                         // the local log may lack markers, now or later
	indexed   []segment.AbortedTransaction // the aborted transactions that the local log will know
	forgotten []segment.AbortedTransaction // the others
}

// outcomesOf sorts the aborted transactions of a segment that will precede the local log at the offset end.
func outcomesOf(local *storage.Log, aborted []segment.AbortedTransaction, end int64, compacted bool) (outcomes, error) {
	o := outcomes{compacted: compacted}
	for _, t := range aborted {
		indexed := t.LastOffset < end
		if !indexed && !compacted { // the topic may have been compacted earlier
			// The marker need not be at t.LastOffset: if it was lost, its replacement has another offset.
			known, err := local.AbortedTransactions(end, end+1)
			if err != nil {
				return o, err
			}
			indexed = slices.ContainsFunc(known, func(k storage.AbortedTransaction) bool {
				return k.ProducerID == t.ProducerID && k.FirstOffset <= max(t.FirstOffset, local.LogStartOffset())
			})
		}
		if indexed {
			o.indexed = append(o.indexed, t)
		} else {
			o.forgotten = append(o.forgotten, t)
		}
	}
	return o, nil
}

// append adds a batch to dst. It leaves out a batch of a forgotten transaction, as compaction would. In a compacted
// log, it makes a committed batch an ordinary one.
func (o outcomes) append(dst []byte, batch record.Batch) []byte {
	if !batch.IsTransactional() || batch.IsControl() {
		return append(dst, batch...)
	}
	contains := func(t segment.AbortedTransaction) bool {
		return t.ProducerID == batch.ProducerID() && t.FirstOffset <= batch.BaseOffset() && batch.BaseOffset() < t.LastOffset
	}
	if slices.ContainsFunc(o.forgotten, contains) {
		return dst
	}
	dst = append(dst, batch...)
	if o.compacted && !slices.ContainsFunc(o.indexed, contains) {
		record.Batch(dst[len(dst)-len(batch):]).ClearTransactional()
	}
	return dst
}
