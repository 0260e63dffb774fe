package storage

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// maxProducerBatches is how many recent batches of each producer are remembered to detect duplicates. As in Kafka, it
// matches the client's default of five requests in flight. A retry of an older batch is rejected.
const maxProducerBatches = 5

// producedBatch holds the fields of a producer's batch that are needed to detect a duplicate.
type producedBatch struct {
	lastSequence int32
	lastOffset   int64
	offsetDelta  int32
	timestamp    int64 // the batch's max timestamp
}

func (b producedBatch) baseOffset() int64 { return b.lastOffset - int64(b.offsetDelta) }

// firstSequence returns the batch's base sequence, allowing for wraparound.
func (b producedBatch) firstSequence() int32 {
	first := int64(b.lastSequence) - int64(b.offsetDelta)
	if first < 0 {
		first += math.MaxInt32 + 1
	}
	return int32(first)
}

// producer is a log's state for one producer id.
type producer struct {
	epoch            int16
	coordinatorEpoch int32
	batches          [maxProducerBatches]producedBatch // oldest first
	count            int
	timestamp        int64 // timestamp of the newest batch or marker
	txnFirstOffset   int64 // first offset of the open transaction, or −1
	// Broker time of the last write, in Unix ms; used for expiration because record timestamps are arbitrary.
	appendedAt int64
}

func newProducer(epoch int16) *producer {
	return &producer{epoch: epoch, coordinatorEpoch: -1, timestamp: record.NoTimestamp, txnFirstOffset: -1}
}

func (p *producer) lastSequence() int32 {
	if p.count == 0 {
		return record.NoSequence
	}
	return p.batches[p.count-1].lastSequence
}

func (p *producer) add(batch producedBatch) {
	if p.count == maxProducerBatches {
		copy(p.batches[:], p.batches[1:])
		p.count--
	}
	p.batches[p.count] = batch
	p.count++
}

// find returns the remembered batch that has the same producer epoch and sequence range as batch.
func (p *producer) find(batch record.Batch) (producedBatch, bool) {
	if batch.ProducerEpoch() != p.epoch {
		return producedBatch{}, false
	}
	first, last := batch.BaseSequence(), batch.LastSequence()
	for _, known := range p.batches[:p.count] {
		if known.lastSequence == last && known.firstSequence() == first {
			return known, true
		}
	}
	return producedBatch{}, false
}

// unstableTransaction is a transaction that holds back the last stable offset.
type unstableTransaction struct {
	producerID  int64
	firstOffset int64
	// markerOffset is the offset of the transaction's marker, or −1 while it is open. The transaction stays unstable until
	// the high watermark has passed the marker.
	markerOffset int64
	// ignored is set while the transaction does not hold back the last stable offset: on a follower, when all its records
	// are deleted. resumedAt is the log end offset at which ignored was last cleared.
	ignored   bool
	resumedAt int64
}

// producerState is the state of all producers of a log up to an offset.
type producerState struct {
	endOffset int64         // the state covers the batches below this offset
	expireMs  *atomic.Int64 // producer.id.expiration.ms, shared by all logs
	producers map[int64]*producer
	unstable  []unstableTransaction // sorted by first offset
	// verifications tracks the transactions that the coordinator verifies before their first append (KIP-890). It is not
	// persisted.
	verifications map[producerEpoch]*verification
	lastGuard     VerificationGuard
}

func newProducerState(endOffset int64, expireMs *atomic.Int64) *producerState {
	return &producerState{
		endOffset: endOffset, expireMs: expireMs,
		producers: map[int64]*producer{}, verifications: map[producerEpoch]*verification{},
	}
}

// check validates a batch's producer epoch and sequence before an append. If the batch is a duplicate, known describes
// the original. Batches from a coordinator have no sequences, so they are never duplicates.
func (s *producerState) check(batch record.Batch, opts AppendOptions) (known producedBatch, duplicate bool, err error) {
	p := s.producers[batch.ProducerID()]
	if p != nil && s.expired(p, opts.AppendedAt) {
		p = nil
	}
	if p != nil && opts.Origin == FromProducer {
		if known, duplicate = p.find(batch); duplicate {
			return known, true, nil
		}
	}
	// Check the epoch first. A producer whose transaction the coordinator has aborted can recover from
	// INVALID_PRODUCER_EPOCH, but not from INVALID_TXN_STATE.
	if p != nil && batch.ProducerEpoch() < p.epoch {
		return known, false, fmt.Errorf("producer %d has epoch %d but sent epoch %d: %w",
			batch.ProducerID(), p.epoch, batch.ProducerEpoch(), kafka.InvalidProducerEpoch)
	}
	if err := s.checkVerified(p, batch, opts.Guard); err != nil {
		return known, false, err
	}
	if p == nil && opts.Origin == FromProducer {
		return known, false, s.checkFirstSequence(batch) // an unknown producer can usually start at any sequence
	}
	if p == nil {
		return known, false, nil
	}
	switch epoch := batch.ProducerEpoch(); {
	case opts.Origin == FromCoordinator:
	case epoch > p.epoch:
		if batch.BaseSequence() != 0 {
			return known, false, fmt.Errorf("producer %d started epoch %d with sequence %d: %w",
				batch.ProducerID(), epoch, batch.BaseSequence(), kafka.OutOfOrderSequenceNumber)
		}
	case batch.BaseSequence() != nextSequence(p.lastSequence()):
		return known, false, fmt.Errorf("producer %d sent sequence %d after %d: %w",
			batch.ProducerID(), batch.BaseSequence(), p.lastSequence(), kafka.OutOfOrderSequenceNumber)
	}
	if p.txnFirstOffset >= 0 && !batch.IsTransactional() {
		return known, false, fmt.Errorf("producer %d has an open transaction but sent non-transactional records: %w",
			batch.ProducerID(), kafka.InvalidTxnState)
	}
	return known, false, nil
}

func nextSequence(last int32) int32 {
	if last == record.NoSequence {
		return 0
	}
	return record.AddSequence(last, 1)
}

// update applies an appended batch to the state, and reports whether it aborts a transaction. marker is set if the
// batch ends a transaction. Batches must come in offset order; only their headers are read.
func (s *producerState) update(batch record.Batch, marker *record.EndMarker, appendedAt int64) (
	aborted AbortedTransaction, found bool,
) {
	s.endOffset = batch.NextOffset()
	compactedMarker := batch.IsControl() && batch.Count() == 0 // compaction keeps the empty batch for its producer epoch
	if !batch.HasProducerID() || batch.IsControl() && marker == nil && !compactedMarker {
		return AbortedTransaction{}, false
	}
	id, epoch := batch.ProducerID(), batch.ProducerEpoch()
	p := s.producers[id]
	if p == nil || s.expired(p, appendedAt) && p.txnFirstOffset < 0 {
		p = newProducer(epoch)
		s.producers[id] = p
	}
	if epoch != p.epoch {
		p.epoch, p.count = epoch, 0
	}
	p.timestamp, p.appendedAt = batch.MaxTimestamp(), appendedAt
	if compactedMarker {
		return AbortedTransaction{}, false
	}
	if batch.IsTransactional() {
		s.endVerification(batch)
	}
	if marker != nil {
		return s.endTransaction(id, p, batch.BaseOffset(), *marker)
	}
	p.add(producedBatch{
		lastSequence: batch.LastSequence(),
		lastOffset:   batch.LastOffset(),
		offsetDelta:  batch.LastOffsetDelta(),
		timestamp:    batch.MaxTimestamp(),
	})
	if batch.IsTransactional() && p.txnFirstOffset < 0 {
		p.txnFirstOffset = batch.BaseOffset()
		s.unstable = append(s.unstable,
			unstableTransaction{producerID: id, firstOffset: batch.BaseOffset(), markerOffset: -1})
	}
	return AbortedTransaction{}, false
}

// endTransaction applies a transaction marker, and reports whether it aborts a transaction. If the producer has no open
// transaction, it only updates the coordinator epoch.
func (s *producerState) endTransaction(id int64, p *producer, markerOffset int64, marker record.EndMarker) (
	aborted AbortedTransaction, found bool,
) {
	p.coordinatorEpoch = marker.CoordinatorEpoch
	if p.txnFirstOffset < 0 {
		return AbortedTransaction{}, false
	}
	aborted = AbortedTransaction{
		ProducerID: id, FirstOffset: p.txnFirstOffset, LastOffset: markerOffset, LastStableOffset: markerOffset + 1,
	}
	p.txnFirstOffset = -1
	for i := range s.unstable {
		if s.unstable[i].producerID == id && s.unstable[i].markerOffset < 0 {
			s.unstable[i].markerOffset = markerOffset
		}
	}
	if open := slices.IndexFunc(s.unstable, unstableTransaction.isOpen); open >= 0 {
		aborted.LastStableOffset = s.unstable[open].firstOffset
	}
	return aborted, marker.Type == record.Abort
}

func (t unstableTransaction) isOpen() bool { return t.markerOffset < 0 }

// firstUnstable returns the first unstable offset, after dropping the transactions whose markers are below the high
// watermark. It ignores an open transaction whose records are all below deletedBelow.
func (s *producerState) firstUnstable(highWatermark, deletedBelow, endOffset int64) (offset int64, found bool) {
	s.unstable = slices.DeleteFunc(s.unstable, func(t unstableTransaction) bool {
		return t.markerOffset >= 0 && t.markerOffset < highWatermark
	})
	offset = noUnstable
	for i := range s.unstable {
		t := &s.unstable[i]
		first := t.firstOffset
		if first < deletedBelow && t.isOpen() && !s.producers[t.producerID].mayHaveRecordsFrom(deletedBelow) {
			t.ignored = true
			continue
		}
		if t.ignored {
			t.ignored, t.resumedAt = false, endOffset
		}
		if first < deletedBelow { // the last stable offset may have advanced while t was ignored, and must not go back
			first = max(first, t.resumedAt)
		}
		offset, found = min(offset, first), true
	}
	return offset, found
}

func (p *producer) mayHaveRecordsFrom(offset int64) bool {
	return p.count == 0 || p.batches[p.count-1].lastOffset >= offset
}

func (s *producerState) expired(p *producer, now int64) bool {
	return p.txnFirstOffset < 0 && now-p.appendedAt >= s.expireMs.Load()
}

// expire removes producers that have been idle for producer.id.expiration.ms, unless they have an open transaction.
func (s *producerState) expire(now int64) {
	maps.DeleteFunc(s.producers, func(_ int64, p *producer) bool { return s.expired(p, now) })
	maps.DeleteFunc(s.verifications, func(_ producerEpoch, v *verification) bool {
		return now-v.begunAt >= s.expireMs.Load()
	})
}

// maxCopiedProducers is the number of producers above which a linked partition expires its producers by record
// timestamp. The state of all producers is saved with each sealed segment, so keeping every producer of a long history
// would make the cost of the copy quadratic.
const maxCopiedProducers = 1000

// expireCopied expires the producers of a linked log by the timestamp of their last batch, as Kafka does, if there are
// more than maxCopiedProducers.
func (s *producerState) expireCopied(now int64) {
	if len(s.producers) > maxCopiedProducers {
		maps.DeleteFunc(s.producers, func(_ int64, p *producer) bool {
			return p.txnFirstOffset < 0 && now-p.timestamp >= s.expireMs.Load()
		})
	}
}
