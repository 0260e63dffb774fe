package txn

import (
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// A coordinator keeps only a producer's last transaction, but its journal has the earlier ones until compaction removes
// them. Take a transaction that was open in a partition when the journal ended at some offset. The producer's first
// record from that offset on whose state is not Ongoing has the outcome of exactly that transaction.

// EndSearch finds those records in a journal.
type EndSearch struct {
	Producers []int64  // the ids whose record is not found yet
	Next      int64    // the offset to read next
	Found     [][]byte // the values of the records, for Findings.Add
}

// Read searches whole batches that start at or contain s.Next. It reports whether the search must continue. The search
// ends at an offset gap, because compaction may have removed the wanted record there.
func (s *EndSearch) Read(batches []byte) (more bool, _ error) {
	var records record.Iterator
	before := s.Next
	for len(batches) > 0 && len(s.Producers) > 0 {
		batch, rest, err := record.Next(batches)
		if err == nil {
			err = records.Reset(batch)
		}
		if err != nil {
			return false, err
		}
		for records.Next() {
			if records.Offset() > s.Next {
				return false, nil
			}
			if records.Offset() == s.Next {
				s.Next++
				s.consider(records.Record().Value)
			}
		}
		if err := records.Err(); err != nil {
			return false, err
		}
		batches = rest
	}
	return len(s.Producers) > 0 && s.Next > before, nil
}

func (s *EndSearch) consider(value []byte) {
	t, err := decodeValue(value) // fails for the tombstone of an expired transactional id
	if at := slices.Index(s.Producers, t.ID); err == nil && at >= 0 && t.State != Ongoing {
		s.Producers, s.Found = slices.Delete(s.Producers, at, at+1), append(s.Found, slices.Clone(value))
	}
}

// Ended returns the outcome of a producer's open transaction in a partition. f must hold the records of an EndSearch.
func (f Findings) Ended(producer Producer, tp kafka.TopicPartition) (committed, known bool) {
	if f.Committed(producer, tp, true) {
		return true, true
	}
	t := f[producer.ID]
	return false, (t.State == PrepareAbort || t.State == CompleteAbort) && t.Epoch >= producer.Epoch
}
