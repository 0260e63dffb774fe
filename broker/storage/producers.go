package storage

import (
	"cmp"
	"fmt"
	"slices"
)

// ProducerInfo is the state of one producer, for DescribeProducers.
type ProducerInfo struct {
	ProducerID       int64
	Epoch            int16
	LastSequence     int32 // −1 if there is none
	LastTimestamp    int64 // timestamp of the newest batch or marker; −1 if there is none
	CoordinatorEpoch int32 // −1 if there is none
	TxnStartOffset   int64 // first offset of the open transaction, or −1
	HasRecords       bool  // false if all its records are known to be below the log start offset
}

// Producers returns the producers that the log has state for, ordered by id.
func (l *Log) Producers() []ProducerInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	infos := make([]ProducerInfo, 0, len(l.producers.producers))
	for id, p := range l.producers.producers {
		infos = append(infos, ProducerInfo{
			ProducerID: id, Epoch: p.epoch, LastSequence: p.lastSequence(), LastTimestamp: p.timestamp,
			CoordinatorEpoch: p.coordinatorEpoch, TxnStartOffset: p.txnFirstOffset,
			HasRecords: p.mayHaveRecordsFrom(l.logStart.Load()),
		})
	}
	slices.SortFunc(infos, func(a, b ProducerInfo) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return infos
}

// HasProducer reports whether the log has unexpired state for a producer.
func (l *Log) HasProducer(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.producers.producers[id]
	return p != nil && !l.producers.expired(p, l.NowMs())
}

// StableOffsetAt returns the last stable offset that the log would have if it ended at a local offset.
func (l *Log) StableOffsetAt(offset int64) (int64, error) {
	state, err := l.producersAt(offset)
	if err != nil {
		return 0, fmt.Errorf("read the producer state of %s at offset %d: %w", l.topicPartition, offset, err)
	}
	if first, found := state.firstUnstable(offset, l.LogStartOffset(), offset); found {
		return first, nil
	}
	return offset, nil
}

// OpenTransaction is a transaction whose marker is not in the log.
type OpenTransaction struct {
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32 // coordinator epoch of the producer's last marker, or −1
	FirstOffset      int64
	LastOffset       int64 // offset of the transaction's last record
}

// OpenTransactions lists the open transactions, ordered by first offset.
func (l *Log) OpenTransactions() (open []OpenTransaction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.producers.unstable {
		if !t.isOpen() {
			continue
		}
		p, last := l.producers.producers[t.producerID], t.firstOffset
		if p.count > 0 {
			last = max(last, p.batches[p.count-1].lastOffset)
		}
		open = append(open, OpenTransaction{
			ProducerID: t.producerID, ProducerEpoch: p.epoch, CoordinatorEpoch: p.coordinatorEpoch,
			FirstOffset: t.firstOffset, LastOffset: last,
		})
	}
	return open
}

// IsUploaded reports whether the transaction's first or last record is in the remote range. Only stable offsets are
// uploaded, so such a transaction has ended, and the log has lost its marker.
//
// A transaction with records only below and above the remote range may still be ongoing: a leader that replicated the
// log after the transaction's first records were deleted is unaware of it, and uploads without waiting for it.
func (t OpenTransaction) IsUploaded(remote RemoteRange) bool {
	covers := func(offset int64) bool { return remote.StartOffset <= offset && offset < remote.EndOffset }
	return covers(t.FirstOffset) || covers(t.LastOffset)
}
