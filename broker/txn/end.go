package txn

import (
	"math"

	"github.com/firnlog/firn/internal/kafka"
)

// End is the event of an EndTxn request.
type End struct {
	Producer Producer
	Commit   bool
	Version  int16 // the transaction protocol version
	// UnusedID is a fresh producer id in case the epochs are exhausted, or −1 if none is available.
	UnusedID int64
	NowMs    int64
}

// End commits or aborts the transaction. A retry of a completed request gets the same response.
func (t Transaction) End(event End) Decision {
	if event.Version < versionEpochBump {
		return t.endClassic(event)
	}
	// Each transaction has its own epoch, so the current epoch means a new request. The previous epoch, or the last epoch
	// of the previous producer id, means a retry after a lost response.
	overflown := t.PreviousID == event.Producer.ID && event.Producer.Epoch == lastEpoch && t.Epoch == 0
	current := t.Epoch == event.Producer.Epoch
	again := overflown || t.Epoch == event.Producer.Epoch+1
	switch {
	case t.State.prepared():
		return reject(kafka.ConcurrentTransactions)
	case t.ID == NoProducer.ID, t.ID != event.Producer.ID && !overflown:
		return reject(kafka.InvalidProducerIDMapping)
	case !current && !again, !current && (t.State == Ongoing || t.State == Empty):
		return reject(kafka.ProducerFenced)
	case again && t.State == outcome(event.Commit):
		return Decision{Next: t, ResponseProducer: t.Producer}
	case again && t.State == CompleteAbort:
		// A retry of the request that aborted the transaction would not ask for a commit. So the transaction timed out, or
		// another producer started, while the commit was in flight. The client can recover from PRODUCER_FENCED, but not from
		// INVALID_TXN_STATE.
		return reject(kafka.ProducerFenced)
	case again, t.State != Ongoing && event.Commit:
		return reject(kafka.InvalidTxnState)
	}
	// An abort is accepted even without an ongoing transaction: after failed writes, a client may not know whether any
	// partition was added.
	return t.prepare(event)
}

// endClassic implements End before transaction version 2, where the producer epoch stays the same from one transaction
// to the next.
func (t Transaction) endClassic(event End) Decision {
	switch {
	case t.ID == NoProducer.ID, t.ID != event.Producer.ID:
		return reject(kafka.InvalidProducerIDMapping)
	case t.Epoch != event.Producer.Epoch:
		return reject(kafka.ProducerFenced)
	case t.State.prepared():
		return reject(kafka.ConcurrentTransactions)
	case t.State == Ongoing:
		return t.prepare(event)
	case t.State == outcome(event.Commit):
		return Decision{Next: t, ResponseProducer: NoProducer}
	}
	return reject(kafka.InvalidTxnState)
}

// Fence aborts the ongoing transaction and fences its producer, because another instance is starting or the transaction
// has timed out. There must be an ongoing transaction.
func (t Transaction) Fence(unusedID, nowMs int64) Decision {
	return t.prepare(End{Producer: t.Producer, Version: versionEpochBump, UnusedID: unusedID, NowMs: nowMs})
}

// prepare moves to PrepareCommit or PrepareAbort.
func (t Transaction) prepare(event End) Decision {
	next := t
	next.PreviousID, next.NextID = t.ID, NoProducer.ID
	if event.Version >= versionEpochBump {
		if t.exhausted() {
			if event.UnusedID < 0 {
				return Decision{Err: errNeedsProducerID, ResponseProducer: NoProducer}
			}
			next.NextID = event.UnusedID
		}
		if t.Epoch < math.MaxInt16 {
			next.Epoch = t.Epoch + 1 // higher than any epoch given to the client
		}
		next.LastEpoch = t.Epoch
	}
	if t.State != Ongoing {
		next.StartedMs = event.NowMs
	}
	next.State = PrepareAbort
	if event.Commit {
		next.State = PrepareCommit
	}
	next.Version, next.UpdatedMs = event.Version, event.NowMs
	response := NoProducer
	if event.Version >= versionEpochBump {
		response = next.completed(event.NowMs).Producer
	}
	return Decision{Next: next, Write: true, ResponseProducer: response}
}

// completed returns the transaction's state after all its markers are written.
func (t Transaction) completed(nowMs int64) Transaction {
	next := t
	next.PreviousID = t.ID
	if t.NextID != NoProducer.ID {
		next.Producer = Producer{ID: t.NextID}
	}
	next.NextID = NoProducer.ID
	next.State = outcome(t.State == PrepareCommit)
	next.Partitions, next.UpdatedMs = nil, nowMs
	return next
}

// outcome returns the state that a commit or an abort ends in.
func outcome(commit bool) State {
	if commit {
		return CompleteCommit
	}
	return CompleteAbort
}
