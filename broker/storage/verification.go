package storage

import (
	"fmt"
	"math"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Origin is the source of an append, which determines how it is validated.
type Origin int8

const (
	// FromProducer is an append by a client, whose sequence numbers are checked.
	FromProducer Origin = iota
	// FromCoordinator is an append by the group or transaction coordinator, possibly on behalf of a producer.
	FromCoordinator
)

// VerificationGuard proves that the transaction coordinator has verified the transaction that a batch starts in this
// log, and that no transaction of that producer has ended here since (KIP-890). The coordinator's response alone is not
// enough, because it may be stale when it arrives.
type VerificationGuard uint64

// NoGuard is the guard of a batch that needs no verification.
const NoGuard VerificationGuard = 0

// producerEpoch is a producer id with an epoch. A fenced producer and its successor differ only in the epoch, and
// must not share verification state.
type producerEpoch struct {
	id    int64
	epoch int16
}

func producerEpochOf(batch record.Batch) producerEpoch {
	return producerEpoch{batch.ProducerID(), batch.ProducerEpoch()}
}

// verification is the state of a transaction that is being verified before its first append.
type verification struct {
	guard          VerificationGuard
	questions      int   // number of pending requests to the coordinator
	lowestSequence int32 // lowest base sequence of the batches seen so far
	bumpsEpoch     bool
	begunAt        int64
}

// TransactionStart is the batch with which a producer may begin a transaction in a log.
type TransactionStart struct {
	ProducerID    int64
	ProducerEpoch int16
	BaseSequence  int32 // record.NoSequence for a batch that a coordinator appends
	// BumpsEpoch is set if each transaction has its own producer epoch (transaction.version 2), and so starts at sequence
	// number 0.
	BumpsEpoch bool
}

// BeginVerification returns the guard for a batch that the transaction coordinator must verify before the append. It
// returns NoGuard if the producer already has an open transaction in this log under the same epoch, which needs no
// further verification.
func (l *Log) BeginVerification(start TransactionStart) VerificationGuard {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.beginVerification(start, l.NowMs())
}

func (s *producerState) beginVerification(start TransactionStart, now int64) VerificationGuard {
	if p := s.producers[start.ProducerID]; p.inTransaction(start.ProducerEpoch) {
		return NoGuard
	}
	key := producerEpoch{start.ProducerID, start.ProducerEpoch}
	known := s.verifications[key]
	if known == nil {
		s.lastGuard++
		known = &verification{
			guard: s.lastGuard, lowestSequence: start.BaseSequence, bumpsEpoch: start.BumpsEpoch, begunAt: now,
		}
		s.verifications[key] = known
	}
	known.questions++
	known.lowestSequence = min(known.lowestSequence, start.BaseSequence)
	return known.guard
}

// EndVerification records the coordinator's response to a verification. If rejected is true, the verification state is
// dropped, unless other requests are pending. Otherwise the state is kept, so that later batches cannot overtake a
// batch that will be retried.
func (l *Log) EndVerification(producerID int64, epoch int16, guard VerificationGuard, rejected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := producerEpoch{producerID, epoch}
	known := l.producers.verifications[key]
	if known == nil || known.guard != guard {
		return // the transaction has begun meanwhile, or a marker was appended
	}
	known.questions--
	if rejected && known.questions == 0 {
		delete(l.producers.verifications, key)
	}
}

// inTransaction reports whether a producer, which may be nil, has a transaction open under an epoch.
func (p *producer) inTransaction(epoch int16) bool {
	return p != nil && p.txnFirstOffset >= 0 && p.epoch == epoch
}

// checkVerified rejects a transactional batch that the coordinator has not verified, because it could start a hanging
// transaction.
func (s *producerState) checkVerified(p *producer, batch record.Batch, guard VerificationGuard) error {
	if !batch.IsTransactional() || p.inTransaction(batch.ProducerEpoch()) {
		return nil
	}
	if known := s.verifications[producerEpochOf(batch)]; guard != NoGuard && known != nil && known.guard == guard {
		return nil
	}
	return fmt.Errorf("a batch of producer %d with epoch %d is not part of an ongoing transaction: %w",
		batch.ProducerID(), batch.ProducerEpoch(), kafka.InvalidTxnState)
}

// checkFirstSequence keeps the first batches of a transaction in order while the log has no sequence number for their
// producer. Several batches may be verified concurrently, so a later batch could otherwise be appended first.
func (s *producerState) checkFirstSequence(batch record.Batch) error {
	known := s.verifications[producerEpochOf(batch)]
	if known == nil {
		return nil
	}
	expected := known.lowestSequence
	if known.bumpsEpoch {
		expected = 0
	}
	if sequence := batch.BaseSequence(); sequence > expected {
		return fmt.Errorf("producer %d started a transaction with sequence %d, expected %d: %w",
			batch.ProducerID(), sequence, expected, kafka.OutOfOrderSequenceNumber)
	}
	return nil
}

// endVerification drops a producer's verification state once its batch or marker is in the log. A marker's epoch may be
// one above its transaction's, so a marker also drops the state of the preceding epoch. From transaction.version 2 on,
// state under the marker's own epoch belongs to the next transaction, and is kept.
func (s *producerState) endVerification(batch record.Batch) {
	key := producerEpochOf(batch)
	if batch.IsControl() {
		delete(s.verifications, producerEpoch{key.id, key.epoch - 1})
	}
	if known := s.verifications[key]; known != nil && !(known.bumpsEpoch && batch.IsControl()) {
		delete(s.verifications, key)
	}
}

// bumpingVersion is the first transaction.version that bumps the producer epoch for each transaction (KIP-890).
const bumpingVersion = 2

// checkMarker validates a transaction marker before its append. From transaction.version 2 on, the marker must have a
// higher producer epoch than the open transaction, so that a delayed marker cannot end the next transaction. A retried
// marker is accepted.
func (s *producerState) checkMarker(batch record.Batch, marker record.EndMarker, transactionVersion int8) error {
	p := s.producers[batch.ProducerID()]
	if p == nil {
		return nil
	}
	epoch := batch.ProducerEpoch()
	late := epoch < p.epoch
	if transactionVersion >= bumpingVersion && epoch == p.epoch {
		late = p.txnFirstOffset >= 0 && epoch != math.MaxInt16 // the maximum epoch cannot be bumped
	}
	if late {
		return fmt.Errorf("marker for producer %d has epoch %d, but the current epoch is %d: %w",
			batch.ProducerID(), epoch, p.epoch, kafka.InvalidProducerEpoch)
	}
	if marker.CoordinatorEpoch < p.coordinatorEpoch {
		return fmt.Errorf("marker for producer %d has coordinator epoch %d, but the current one is %d: %w",
			batch.ProducerID(), marker.CoordinatorEpoch, p.coordinatorEpoch, kafka.TransactionCoordinatorFenced)
	}
	return nil
}

// endMarkerOf returns the transaction marker in a control batch. It returns nil if compaction has emptied the batch, or
// if the control record is of another type.
func endMarkerOf(batch record.Batch) (*record.EndMarker, error) {
	if batch.Count() == 0 {
		return nil, nil
	}
	marker, found, err := batch.EndMarker()
	if err != nil || !found {
		return nil, err
	}
	return &marker, nil
}
