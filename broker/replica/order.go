package replica

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// retryWindow is how long a producer is given to retry a rejected batch: twice the default request timeout of Kafka's
	// clients.
	retryWindow = time.Minute
	// maxAwaitedRetries limits the producers whose retries a partition tracks. Further producers may start at any
	// sequence.
	maxAwaitedRetries = 4096
)

// firstBatches enforces the order of batches from idempotent producers for which the log has no state. The log accepts
// any sequence from such a producer, because its state may have expired. A later batch in flight could therefore
// overtake a rejected one that the producer has yet to retry.
type firstBatches struct {
	active atomic.Bool // false once there is nothing to check, so that appends skip the mutex

	mu      sync.Mutex
	elected time.Time // when this broker took over from another leader
	changed time.Time
	awaited map[producerEpoch]awaitedRetry
}

type producerEpoch struct {
	id    int64
	epoch int16
}

// awaitedRetry is a producer's lowest rejected sequence.
type awaitedRetry struct {
	sequence int32
	at       time.Time
}

func (r awaitedRetry) expired(now time.Time) bool { return now.Sub(r.at) >= retryWindow }

func (f *firstBatches) noteElection(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.elected, f.changed = now, now
	f.active.Store(true)
}

func (f *firstBatches) noteRejected(batch record.Batch, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := producerEpoch{batch.ProducerID(), batch.ProducerEpoch()}
	known, found := f.awaited[key]
	if found && !known.expired(now) && known.sequence < batch.BaseSequence() {
		return
	}
	if !found && f.full(now) {
		return
	}
	if f.awaited == nil {
		f.awaited = map[producerEpoch]awaitedRetry{}
	}
	f.awaited[key], f.changed = awaitedRetry{batch.BaseSequence(), now}, now
	f.active.Store(true)
}

// full reports whether awaited is at its limit even after expired entries are removed. f.mu must be held.
func (f *firstBatches) full(now time.Time) bool {
	if len(f.awaited) >= maxAwaitedRetries {
		maps.DeleteFunc(f.awaited, func(_ producerEpoch, r awaitedRetry) bool { return r.expired(now) })
	}
	return len(f.awaited) >= maxAwaitedRetries
}

// mayOvertake reports whether an earlier batch of the same producer may be missing. After an election, the earlier
// batch may have gone to the former leader, so the first batch to arrive is rejected once. The producer then retries in
// order.
func (f *firstBatches) mayOvertake(batch record.Batch, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.changed) >= retryWindow {
		f.awaited = nil
		f.active.Store(false)
		return false
	}
	if known, found := f.awaited[producerEpoch{batch.ProducerID(), batch.ProducerEpoch()}]; found && !known.expired(now) {
		return batch.BaseSequence() > known.sequence
	}
	return now.Sub(f.elected) < retryWindow && len(f.awaited) < maxAwaitedRetries
}

// checkOrder rejects a batch that might overtake an earlier batch of its producer, or whose producer has a LostMarker
// that must be rewritten first. It uses NOT_ENOUGH_REPLICAS because, unlike OUT_OF_ORDER_SEQUENCE_NUMBER, every client
// retries that error even if no earlier batch is outstanding.
func (p *Partition) checkOrder(batch record.Batch) error {
	if !batch.HasProducerID() {
		return nil
	}
	if err := p.checkMarked(p.state.Load(), batch.ProducerID(), kafka.NotEnoughReplicas); err != nil {
		return err
	}
	if !p.first.active.Load() || batch.BaseSequence() <= 0 ||
		!p.first.mayOvertake(batch, time.Now()) || p.log.HasProducer(batch.ProducerID()) {
		return nil
	}
	return fmt.Errorf("%s has no batch of producer %d, which must retry those before sequence %d first: %w",
		p.topicPartition, batch.ProducerID(), batch.BaseSequence(), kafka.NotEnoughReplicas)
}

// noteRejected records the sequence of a rejected batch that its producer will resend, whole or split, if the log has
// no state for that producer. checkOrder then rejects higher sequences. The batch need not be valid.
func (p *Partition) noteRejected(batch record.Batch, err error) {
	if p.log == nil || len(batch) < record.HeaderSize || batch.Magic() != record.Magic || !batch.HasProducerID() {
		return
	}
	retried := kafka.CodeOf(err).Retriable() || errors.Is(err, kafka.MessageTooLarge)
	if retried && batch.BaseSequence() >= 0 && !p.log.HasProducer(batch.ProducerID()) {
		p.first.noteRejected(batch, time.Now())
	}
}

// noteElection turns on the checks of firstBatches if this broker takes over from another leader. Call it before the
// new leadership is published.
func (p *Partition) noteElection(previous, next *leadership) {
	self := p.manager.options.BrokerID
	if next.leader != self || next.epoch == 0 || previous != nil && previous.leader == self {
		return
	}
	if next.replicas > 1 || previous != nil && previous.replicas > 1 {
		p.first.noteElection(time.Now())
	}
}
