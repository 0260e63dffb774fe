package txn

import (
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/kafka"
)

// Producer is a producer id with the epoch of one of its instances.
type Producer = coordinator.Producer

// NoProducer stands for an absent producer id and epoch in a request or response.
var NoProducer = Producer{ID: -1, Epoch: -1}

// Versions of the transaction protocol (transaction.version). Below 2, ending a transaction leaves the producer epoch
// unchanged. From 2 on, it bumps the epoch (KIP-890).
const (
	versionClassic   int16 = 0
	versionEpochBump int16 = 2
)

// lastEpoch is the highest producer epoch that a client is given. math.MaxInt16 is reserved so that the coordinator can
// still fence that client.
const lastEpoch = math.MaxInt16 - 1

// Transaction is the state of a transactional id: the value of its record, plus LastEpoch, which Kafka's record lacks.
// It is immutable: events return new values, and Partitions is never modified in place.
type Transaction struct {
	Producer
	// LastEpoch is the producer epoch before the last bump, or −1. A producer that missed the response to the bump may
	// retry with it.
	LastEpoch int16
	// PreviousID is the producer id before the last state change. NextID is set if ending the transaction requires an
	// epoch bump, but the current id's epochs are exhausted. It replaces that id once the markers are written. Each is −1
	// if there is none.
	PreviousID int64
	NextID     int64

	State State
	// Partitions lists the transaction's partitions, sorted. While it is ending, only those without a marker remain.
	Partitions []kafka.TopicPartition
	TimeoutMs  int32
	StartedMs  int64 // when the transaction started, in Unix ms; −1 in state Empty
	UpdatedMs  int64 // when the record was last written, in Unix ms
	// Version is the transaction protocol version with which partitions were last added or a transaction was last ended.
	Version int16
}

// unknown returns the state of a transactional id that was never initialized.
func unknown() Transaction {
	return Transaction{Producer: NoProducer, LastEpoch: -1, PreviousID: -1, NextID: -1, StartedMs: -1, UpdatedMs: -1}
}

// Decision is the result of applying an event, such as Add or End, to a Transaction.
type Decision struct {
	// Next is the new state of the transactional id. If Write is set, Next must be written to __transaction_state, and the
	// response, even an error, waits until it is committed.
	Next  Transaction
	Write bool
	// Err is the error for the client, with a Kafka code.
	Err error
	// ResponseProducer is the producer id and epoch to return to the client, or NoProducer.
	ResponseProducer Producer
}

// errNeedsProducerID rejects an event that needs a fresh producer id when none is available. Clients retry it.
var errNeedsProducerID = fmt.Errorf("no producer id is available yet: %w", kafka.CoordinatorLoadInProgress)

func reject(code kafka.Errno) Decision { return Decision{Err: code, ResponseProducer: NoProducer} }

// exhausted reports whether the producer id has no further epoch to give to a client.
func (t Transaction) exhausted() bool { return t.Epoch >= lastEpoch }

// has reports whether a partition is in the transaction.
func (t Transaction) has(tp kafka.TopicPartition) bool {
	_, found := slices.BinarySearchFunc(t.Partitions, tp, kafka.TopicPartition.Compare)
	return found
}

// without returns a copy of the transaction without the partitions in done, whose markers are written.
func (t Transaction) without(done []kafka.TopicPartition) Transaction {
	rest := make([]kafka.TopicPartition, 0, len(t.Partitions))
	for _, tp := range t.Partitions {
		if !slices.Contains(done, tp) {
			rest = append(rest, tp)
		}
	}
	t.Partitions = rest
	return t
}

// union returns the partitions of both lists, sorted and without duplicates.
func union(some, more []kafka.TopicPartition) []kafka.TopicPartition {
	all := slices.Concat(some, more)
	slices.SortFunc(all, kafka.TopicPartition.Compare)
	return slices.Compact(all)
}
