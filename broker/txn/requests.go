package txn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// InitProducerID returns the producer id and epoch for a transactional id, after aborting any ongoing transaction
// (KIP-98, KIP-360). owner is the current producer if it is recovering from an error, or else NoProducer.
// CONCURRENT_TRANSACTIONS means that the previous transaction took too long to end. The id's memory is charged to user.
func (c *Coordinator) InitProducerID(ctx context.Context, user, id string, timeoutMs int32, owner Producer,
) (Producer, error) {
	timeout := time.Duration(timeoutMs) * time.Millisecond
	if id != "" && (timeout <= 0 || timeout > c.options.Config.MaxTimeout) {
		return NoProducer, fmt.Errorf("transaction timeout %d ms must be greater than 0 and at most %s "+
			"(transaction.max.timeout.ms): %w", timeoutMs, c.options.Config.MaxTimeout, kafka.InvalidTransactionTimeout)
	}
	unused, waited := NoProducer.ID, false
	for {
		outcome := await(ctx, c.serveFor(user, id, func(t Transaction) Decision {
			return t.Initialize(Initialize{
				TimeoutMs: timeoutMs, Owner: owner, UnusedID: unused, NowMs: c.nowMs(),
				Outdated: c.options.ProducerIDs.outdated(t.ID),
			})
		}))
		switch {
		case errors.Is(outcome.Err, errNeedsProducerID) && unused == NoProducer.ID:
			var err error
			if unused, err = c.options.ProducerIDs.Next(ctx); err != nil {
				return NoProducer, fmt.Errorf("%s: %w", err.Error(), kafka.CoordinatorNotAvailable)
			}
		case kafka.CodeOf(outcome.Err) == kafka.ConcurrentTransactions && !waited:
			waited = true // the previous transaction is still ending; retry once, which waits for its markers
		default:
			return outcome.Producer, outcome.Err
		}
	}
}

// Add adds partitions to a producer's transaction. version is the transaction protocol version.
func (c *Coordinator) Add(id string, producer Producer, partitions []kafka.TopicPartition, version int16) *Promise {
	return c.serve(id, func(t Transaction) Decision {
		return t.Add(Add{Producer: producer, Partitions: partitions, Version: version, NowMs: c.nowMs()})
	})
}

// AddPartitions adds partitions to a producer's transaction, as Produce does from transaction.version 2 on (KIP-890),
// or only verifies that they were added. It waits for the commit, and returns an error or nil for each partition.
func (c *Coordinator) AddPartitions(ctx context.Context, id string, producer Producer,
	partitions []kafka.TopicPartition, verifyOnly bool,
) []error {
	errs := make([]error, len(partitions))
	var promise *Promise
	if verifyOnly {
		promise = c.Verify(id, producer, partitions, errs)
	} else {
		promise = c.Add(id, producer, partitions, versionEpochBump)
	}
	outcome := await(ctx, promise)
	if outcome.Err == nil {
		return errs
	}
	failed := make([]error, len(partitions)) // Verify may still write to errs after ctx has ended
	for i := range failed {
		failed[i] = outcome.Err
	}
	return failed
}

// Verify checks that partitions belong to a producer's transaction, and stores the results in errs. The caller must not
// access errs until the promise is resolved. The outcome's error applies to all partitions.
func (c *Coordinator) Verify(id string, producer Producer, partitions []kafka.TopicPartition, errs []error) *Promise {
	return c.serve(id, func(t Transaction) Decision {
		d := Decision{Next: t, ResponseProducer: NoProducer}
		for i, tp := range partitions {
			if errs[i] = t.Verify(producer, tp); kafka.CodeOf(errs[i]) == kafka.ConcurrentTransactions {
				d.Err = errs[i]
			}
		}
		return d
	})
}

// End commits or aborts a producer's transaction. The decision is final once the promise resolves without an error; the
// markers are written afterwards. version is the transaction protocol version. From version 2 on, the outcome contains
// the producer id and epoch for the next transaction.
func (c *Coordinator) End(id string, producer Producer, commit bool, version int16) *Promise {
	return c.serve(id, func(t Transaction) Decision {
		return c.unused.use(t, func(unused int64) Decision {
			return t.End(End{
				Producer: producer, Commit: commit, Version: version, UnusedID: unused, NowMs: c.nowMs(),
			})
		})
	})
}

// Describe returns the state of a transactional id. While a transaction is ending, Partitions lists only the partitions
// that still lack a marker. It returns TRANSACTIONAL_ID_NOT_FOUND for an unknown or expired id.
func (c *Coordinator) Describe(ctx context.Context, id string) (Transaction, error) {
	var found Transaction
	outcome := await(ctx, c.serve(id, func(t Transaction) Decision {
		found = t
		if t.ID == NoProducer.ID {
			return reject(kafka.TransactionalIDNotFound)
		}
		return Decision{Next: t, ResponseProducer: NoProducer}
	}))
	if outcome.Err != nil {
		return unknown(), outcome.Err
	}
	return found, nil
}
