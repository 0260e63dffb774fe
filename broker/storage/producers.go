package storage

import (
	"cmp"
	"fmt"
	"slices"
)

// ProducerInfo is what a log knows of one producer, for DescribeProducers.
type ProducerInfo struct {
	ProducerID       int64
	Epoch            int16
	LastSequence     int32 // −1 without
	LastTimestamp    int64 // of the newest batch; −1 without
	CoordinatorEpoch int32 // −1 without
	TxnStartOffset   int64 // of the open transaction; −1 without
	HasRecords       bool  // false if all its records are known to be below the log start offset
}

// Producers lists the producers that are remembered, by id.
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

// HasProducer reports whether a producer is remembered.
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
