package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// TransactionJoiner gives Produce access to a transaction's coordinator on any broker.
type TransactionJoiner interface {
	// AddPartitions adds partitions to a producer's transaction, and waits until the addition is committed. If verifyOnly
	// is true, it only checks that they are already in the transaction. It returns an error, or nil, for each partition.
	AddPartitions(ctx context.Context, transactionalID string, producer txn.Producer,
		partitions []kafka.TopicPartition, verifyOnly bool) []error
}

// Versions of Produce in which the responses to transactional producers changed.
const (
	produceAbortableFrom = 11 // TRANSACTION_ABORTABLE is understood
	produceJoinsFrom     = 12 // partitions are added implicitly, and each transaction has its own epoch
)

// verifiedPartition holds the verification state (KIP-890) of a partition in which a Produce request would begin a
// transaction.
type verifiedPartition struct {
	entry     int // the partition's index in the request
	partition *replica.Partition
	guard     replica.VerificationGuard
	err       error // why verification failed
}

// transactionStart is the producer of a request's transactional batches, and the partitions to verify.
type transactionStart struct {
	producer   txn.Producer
	partitions []kafka.TopicPartition // parallel to produceCall.verified
}

// verify asks the transaction coordinator to verify, or from v12 to add, the partitions in which the request would
// start a transaction. Records unknown to the coordinator would never get a marker, and would block read_committed
// consumers (KIP-890). Subsequent requests on the connection wait, which keeps their records in order. A returned error
// fails the whole request; per-partition errors are stored in c.verified.
func (c *produceCall) verify(view *wire.ProduceView) error {
	start, err := c.findTransaction(view)
	switch {
	case err != nil:
		for i := range c.verified {
			c.verified[i].end(start.producer, err)
		}
		return err
	case len(start.partitions) == 0, !c.handlers.verifies(c.version >= produceJoinsFrom):
		return nil
	}
	c.conn.BeforeWait()
	ctx, cancel := within(c.conn.Context, view.TimeoutMs)
	defer cancel()
	errs := joinTransaction(ctx, c.handlers.joiner, string(view.TransactionalID), start.producer, start.partitions,
		c.version >= produceJoinsFrom)
	for i, err := range errs {
		c.verified[i].end(start.producer, rejectedTransaction(err, c.version))
	}
	return nil
}

// verifies reports whether to contact the coordinator: always if partitions are added implicitly (joins), and
// otherwise if transaction.partition.verification.enable is set.
func (h *Handlers) verifies(joins bool) bool { return joins || h.options.VerifyTransactions() }

// findTransaction scans the request for transactional batches, and begins a verification in each partition where the
// transaction is not open yet. It returns the producer and those partitions.
func (c *produceCall) findTransaction(view *wire.ProduceView) (start transactionStart, err error) {
	authorized := false // whether Write on the transactional id was checked
	known := false      // start.producer is set
	entry := -1
	for topics := view.Topics(); topics.Next(); {
		for entries := topics.Partitions(); entries.Next(); {
			entry++
			batch, found := transactionalBatch(entries.Records())
			if found && !authorized {
				if err := c.caller.needTransaction(view.TransactionalID); err != nil {
					return start, err
				}
				authorized = true
			}
			if !found || !batch.HasProducerID() { // the append reports an invalid batch
				continue
			}
			producer := txn.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}
			if known && producer != start.producer {
				return start, fmt.Errorf("the transactional records belong to more than one producer: %w",
					kafka.InvalidProducerIDMapping)
			}
			start.producer, known = producer, true
			p, err := c.find(&topics, entries.Partition())
			if err != nil || kafka.IsInternalTopic(p.TopicPartition().Topic) {
				c.unled = append(c.unled, entry)
				continue // the append reports the error
			}
			guard, err := p.BeginVerification(replica.TransactionStart{
				ProducerID: producer.ID, ProducerEpoch: producer.Epoch, BaseSequence: batch.BaseSequence(),
				BumpsEpoch: c.version >= produceJoinsFrom,
			})
			if err != nil {
				c.unled = append(c.unled, entry)
			} else if guard != replica.NoGuard {
				c.verified = append(c.verified, verifiedPartition{entry: entry, partition: p, guard: guard})
				start.partitions = append(start.partitions, p.TopicPartition())
			}
		}
	}
	return start, nil
}

// transactionalBatch returns the first batch of a partition's data, which is not validated yet, and reports whether it
// is transactional.
func transactionalBatch(data []byte) (record.Batch, bool) {
	if len(data) < record.HeaderSize {
		return nil, false
	}
	batch := record.Batch(data)
	return batch, batch.Magic() == record.Magic && batch.IsTransactional()
}

// joinTransaction adds partitions to a transaction if joins is set, and otherwise verifies that the client has added
// them. It returns an error, or nil, for each. If the markers of the previous transaction are still being written, the
// coordinator may wait for them, as Kafka does for Produce.
func joinTransaction(ctx context.Context, coordinator TransactionJoiner, id string, producer txn.Producer,
	partitions []kafka.TopicPartition, joins bool,
) []error {
	if coordinator == nil {
		return slices.Repeat([]error{kafka.CoordinatorNotAvailable}, len(partitions))
	}
	return coordinator.AddPartitions(ctx, id, producer, partitions, !joins)
}

// rejectedTransaction maps a transaction coordinator's error to a Produce error. Timeouts and an unavailable
// coordinator become NOT_ENOUGH_REPLICAS, which every client retries without a metadata refresh; before v12, so does
// CONCURRENT_TRANSACTIONS. A fenced producer gets INVALID_PRODUCER_EPOCH, as it would from an append.
func rejectedTransaction(err error, version int16) error {
	code := kafka.CodeOf(err)
	switch code {
	case kafka.None:
		return nil
	case kafka.ProducerFenced:
		code = kafka.InvalidProducerEpoch
	case kafka.TransactionAbortable:
		if version < produceAbortableFrom {
			code = kafka.InvalidTxnState
		}
	case kafka.ConcurrentTransactions:
		if version < produceJoinsFrom {
			code = kafka.NotEnoughReplicas
		}
	case kafka.CoordinatorLoadInProgress, kafka.CoordinatorNotAvailable, kafka.NotCoordinator, kafka.RequestTimedOut:
		code = kafka.NotEnoughReplicas
	case kafka.UnknownServerError:
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			code = kafka.NotEnoughReplicas
		}
	}
	return fmt.Errorf("the partition was not added to the transaction: %s: %w", err.Error(), code)
}

// end records the coordinator's result and passes it to the log. A permanent error drops the log's verification state,
// unless another request is still using it. A retriable error keeps it, so that the producer's subsequent batches
// cannot overtake the retry.
func (v *verifiedPartition) end(producer txn.Producer, err error) {
	v.err = err
	code := kafka.CodeOf(err)
	comesAgain := code == kafka.NotEnoughReplicas || code == kafka.ConcurrentTransactions
	v.partition.EndVerification(producer.ID, producer.Epoch, v.guard, err != nil && !comesAgain)
}

// unverified replaces an append's INVALID_TXN_STATE with the retriable NOT_LEADER_OR_FOLLOWER if the entry was never
// verified. That happens if this broker became the partition's leader while the request waited for the coordinator.
// INVALID_TXN_STATE would fail the transaction.
func (c *produceCall) unverified(entry int, err error) error {
	if errors.Is(err, kafka.InvalidTxnState) && slices.Contains(c.unled, entry) {
		return fmt.Errorf("this broker was not the partition's leader when the records arrived: %w",
			kafka.NotLeaderOrFollower)
	}
	return err
}

// verifiedFor returns the verification result of a request entry, or the zero value if no verification was begun for
// it. Call it in request order.
func (c *produceCall) verifiedFor(entry int) verifiedPartition {
	for len(c.verified) > 0 && c.verified[0].entry < entry {
		c.verified = c.verified[1:]
	}
	if len(c.verified) == 0 || c.verified[0].entry != entry {
		return verifiedPartition{}
	}
	return c.verified[0]
}
