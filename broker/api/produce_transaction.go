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

// TransactionJoiner asks the coordinator of a transaction, on whichever broker it is, as Produce needs it.
type TransactionJoiner interface {
	// AddPartitions lets partitions join a producer's transaction and waits until that is committed, or only verifies
	// that they have joined. It answers each with nil or an error.
	AddPartitions(ctx context.Context, transactionalID string, producer txn.Producer,
		partitions []kafka.TopicPartition, verifyOnly bool) []error
}

// Versions of Produce in which the answers to transactional producers changed.
const (
	produceAbortableFrom = 11 // TRANSACTION_ABORTABLE is understood
	produceJoinsFrom     = 12 // partitions join a transaction with their first records, and each has its own epoch
)

// verifiedPartition is a partition in which the request may begin a transaction.
type verifiedPartition struct {
	entry     int // where the partition stands in the request
	partition *replica.Partition
	guard     replica.VerificationGuard
	err       error // why it may not
}

// transactionStart is what the transactional batches of a request have in common, and where they may begin.
type transactionStart struct {
	producer   txn.Producer
	partitions []kafka.TopicPartition // those of produceCall.verified
}

// verify asks the transaction coordinator about the partitions in which the request may begin a transaction: records
// that the coordinator does not know of would never get a marker, and hold back every reader of committed records
// (KIP-890). It waits, and with it the requests behind this one: their records come after these. An error refuses the
// whole request.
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

// verifies reports whether the coordinator has to be asked. Who makes partitions join by writing needs it for that; of
// others an administrator may think that they tell it themselves.
func (h *Handlers) verifies(joins bool) bool { return joins || h.options.VerifyTransactions() }

// findTransaction looks for transactional batches, and begins a verification where their transaction is not open yet.
func (c *produceCall) findTransaction(view *wire.ProduceView) (start transactionStart, err error) {
	authorized := false // for the transactional id
	known := false      // start.producer is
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
			if !found || !batch.HasProducerID() { // the append will say so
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
				continue // the append will say so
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

// transactionalBatch looks at the first header in a partition's data, which nobody has validated yet.
func transactionalBatch(data []byte) (record.Batch, bool) {
	if len(data) < record.HeaderSize {
		return nil, false
	}
	batch := record.Batch(data)
	return batch, batch.Magic() == record.Magic && batch.IsTransactional()
}

// joinTransaction lets partitions join the transaction of a client that leaves that to the broker (joins), or asks
// whether they have joined. It answers each of them. A producer may begin its next transaction before the last
// partition has the marker of the one before: the coordinator waits for that, as long as Kafka's Produce does.
func joinTransaction(ctx context.Context, coordinator TransactionJoiner, id string, producer txn.Producer,
	partitions []kafka.TopicPartition, joins bool,
) []error {
	if coordinator == nil {
		return slices.Repeat([]error{kafka.CoordinatorNotAvailable}, len(partitions))
	}
	return coordinator.AddPartitions(ctx, id, producer, partitions, !joins)
}

// rejectedTransaction is what a producer is told when the coordinator has not let a partition join. What it may ask
// again is NOT_ENOUGH_REPLICAS, which every client retries without asking for metadata; a fenced one hears what appends
// say.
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

// end takes the answer, and tells the log of it: records that are refused for good leave nothing behind there, while
// those that the client sends again keep their place before the ones behind them.
func (v *verifiedPartition) end(producer txn.Producer, err error) {
	v.err = err
	code := kafka.CodeOf(err)
	comesAgain := code == kafka.NotEnoughReplicas || code == kafka.ConcurrentTransactions
	v.partition.EndVerification(producer.ID, producer.Epoch, v.guard, err != nil && !comesAgain)
}

// unverified has a producer send its records again if their partition has come to this broker while the request waited
// for the coordinator. The log refuses them, as nobody was asked about them, in words that would end the transaction.
func (c *produceCall) unverified(entry int, err error) error {
	if errors.Is(err, kafka.InvalidTxnState) && slices.Contains(c.unled, entry) {
		return fmt.Errorf("this broker was not the partition's leader when the records arrived: %w",
			kafka.NotLeaderOrFollower)
	}
	return err
}

// verifiedFor takes what became of an entry of the request, if somebody had to be asked. It is called in the order of
// the request, for each entry that gets as far as its log.
func (c *produceCall) verifiedFor(entry int) verifiedPartition {
	for len(c.verified) > 0 && c.verified[0].entry < entry {
		c.verified = c.verified[1:]
	}
	if len(c.verified) == 0 || c.verified[0].entry != entry {
		return verifiedPartition{}
	}
	return c.verified[0]
}
