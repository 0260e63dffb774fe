package txn

import "github.com/firnlog/firn/internal/kafka"

// Initialize is the event of an InitProducerId request.
type Initialize struct {
	TimeoutMs int32
	// Owner is the existing producer that requests an epoch bump after an error (KIP-360). It is NoProducer for a new
	// instance, which fences all earlier instances with the same transactional id.
	Owner Producer
	// UnusedID is a fresh producer id, or −1 if none is available. It is consumed only if the decision writes it.
	UnusedID int64
	NowMs    int64
	// Outdated is set if the current producer id may collide with an id from a link's source cluster. A new producer
	// instance then gets a new id.
	Outdated bool
}

// Initialize handles InitProducerId: it bumps the producer epoch, or assigns a new producer id if necessary. If a
// transaction is ongoing, it aborts that transaction instead, and the request must be retried.
func (t Transaction) Initialize(event Initialize) Decision {
	switch {
	case t.State.prepared():
		return reject(kafka.ConcurrentTransactions)
	case event.Owner != NoProducer && !t.mayOwn(event.Owner):
		return reject(kafka.ProducerFenced)
	case t.State == Ongoing:
		fenced := t.Fence(event.UnusedID, event.NowMs)
		if fenced.Err == nil {
			fenced.Err = kafka.ConcurrentTransactions // the client retries, and then gets a newer epoch
		}
		fenced.ResponseProducer = NoProducer
		return fenced
	}
	next := t
	next.PreviousID = t.ID
	switch {
	case t.ID == NoProducer.ID || t.exhausted() && (event.Owner == NoProducer || event.Owner.Epoch == t.Epoch),
		event.Outdated && event.Owner == NoProducer:
		if event.UnusedID < 0 {
			return Decision{Err: errNeedsProducerID, ResponseProducer: NoProducer}
		}
		next.Producer = Producer{ID: event.UnusedID}
		if next.PreviousID == NoProducer.ID {
			next.PreviousID = event.UnusedID // as Kafka does for a new transactional id
		}
		next.LastEpoch = NoProducer.Epoch
		if event.Owner != NoProducer {
			next.LastEpoch = t.Epoch
		}
	case event.Owner == NoProducer:
		next.Epoch, next.LastEpoch = t.Epoch+1, NoProducer.Epoch
	case event.Owner.Epoch == t.Epoch:
		next.Epoch, next.LastEpoch = t.Epoch+1, t.Epoch
	case event.Owner.Epoch == t.LastEpoch:
		// A retry after a lost response. No other instance has started since, as that would have reset LastEpoch.
		next.PreviousID = t.PreviousID
	default:
		return reject(kafka.ProducerFenced)
	}
	next.State, next.Partitions = Empty, nil
	next.TimeoutMs, next.StartedMs, next.UpdatedMs = event.TimeoutMs, -1, event.NowMs
	return Decision{Next: next, Write: true, ResponseProducer: next.Producer}
}

// mayOwn reports whether a producer that requests an epoch bump may own the transactional id. That includes a producer
// that missed the response with its new producer id.
func (t Transaction) mayOwn(owner Producer) bool {
	return t.ID == NoProducer.ID || owner.ID == t.ID || owner.ID == t.PreviousID && owner.Epoch >= lastEpoch
}
