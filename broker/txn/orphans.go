package txn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// An orphan is a transaction that is open in a partition, and that no coordinator will end: its marker, or what the
// coordinator knew of it, was lost in an unclean election or a power cut of all replicas.

// Journals maps partitions of __transaction_state to their leader epochs.
type Journals map[int32]kafka.LeaderEpoch

// Inquire returns the encoded state of each transactional id in the given journals whose producer id is in producers.
// To guarantee a complete result, it fails unless this broker serves every one of the journals in exactly the given
// leader epoch. Unless deleted is zero, the ongoing transactions of those producers that include this partition time
// out within deletedTimeout.
func (c *Coordinator) Inquire(ctx context.Context, journals Journals, producers []int64, deleted kafka.TopicPartition) (
	[][]byte, error,
) {
	shards, _ := c.runtime.Shards()
	shards = slices.DeleteFunc(shards, func(shard *coordinator.Shard) bool {
		epoch, asked := journals[shard.Partition()]
		return !asked || epoch != shard.Epoch()
	})
	if len(shards) < len(journals) {
		return nil, fmt.Errorf("only %d of %d transaction state partitions are loaded on this broker: %w",
			len(shards), len(journals), kafka.NotCoordinator)
	}
	producers = slices.Sorted(slices.Values(producers))
	var records [][]byte
	for _, shard := range shards {
		listed, err := listShard(ctx, shard, func(one Listed) bool {
			_, wanted := slices.BinarySearch(producers, one.ID)
			return wanted
		})
		if err == nil {
			err = shard.Serving() // if the shard no longer serves, its stored state may have been dropped during the scan
		}
		if err != nil {
			return nil, err
		}
		for i := range listed {
			records = append(records, encodeValue(listed[i].Transaction))
			if listed[i].has(deleted) { // if the shard has stopped serving, the next inquiry reaches its successor
				_ = whileServing(shard, func(r *registry) { r.hurry(listed[i].TransactionalID, deleted) })
			}
		}
	}
	return records, nil
}

// deletedTimeout is the time that an ongoing transaction has left once the last upload of a deleted partition, or an
// automatic unclean election, waits for it. Most transactions end sooner, and an undo or election waits longer.
const deletedTimeout = 5 * time.Second

// hurry shortens the timeout of an ongoing transaction that includes a deleted partition.
func (r *registry) hurry(id string, deleted kafka.TopicPartition) {
	deadline := time.Now().Add(deletedTimeout)
	if e, found := r.ids[id]; found && e.State == Ongoing && e.has(deleted) && deadline.Before(e.deadline) {
		r.options.Logger.Info("shortening the timeout of a transaction that a deleted or offline partition waits for",
			"transactional_id", id, "partition", deleted.String(), "timeout", deletedTimeout)
		e.deadline = deadline
		r.alarm.set(deadline)
	}
}

// Findings collects the coordinators' responses to Inquire, by producer id.
type Findings map[int64]Transaction

// Add decodes the records of one response to Inquire, and adds them to f.
func (f Findings) Add(records [][]byte) error {
	for _, value := range records {
		t, err := decodeValue(value)
		if err != nil {
			return err
		}
		f[t.ID] = t
	}
	return nil
}

// Orphan reports whether a producer's open transaction in a partition is an orphan, which no coordinator will end, and
// returns the marker type that must end it. The transaction must have been open since before any coordinator was asked.
// The marker is a commit only if the producer epoch shows that the recorded commit belongs to this transaction, which
// requires transaction version 2.
func (f Findings) Orphan(producer Producer, tp kafka.TopicPartition) (end record.ControlType, orphan bool) {
	t, known := f[producer.ID]
	switch {
	case !known:
	case t.State.prepared(), t.State == Ongoing && t.has(tp):
		return record.Abort, false
	case t.State == CompleteCommit && t.Version >= versionEpochBump && t.Epoch == producer.Epoch+1:
		return record.Commit, true
	}
	return record.Abort, true
}

// Committed reports whether a transaction that is open in a deleted partition is known to be committed. Before
// transaction version 2, a producer's transactions share an epoch, so the only evidence is a commit marker still
// pending for the partition. That evidence is used only if byName is set, which the caller does if no other partition
// has the same name and no earlier marker is missing from the log.
func (f Findings) Committed(producer Producer, tp kafka.TopicPartition, byName bool) bool {
	t, known := f[producer.ID]
	switch {
	case !known || t.State != PrepareCommit && t.State != CompleteCommit:
		return false
	case t.Version >= versionEpochBump:
		return t.Epoch == producer.Epoch+1
	}
	return byName && t.State == PrepareCommit && t.Epoch == producer.Epoch && t.has(tp)
}

// Ongoing reports whether a transaction that is open in a partition can still be committed.
func (f Findings) Ongoing(producer Producer, tp kafka.TopicPartition) bool {
	t := f[producer.ID]
	return t.State == Ongoing && t.Epoch == producer.Epoch && t.has(tp)
}

// Aborted reports whether a producer's transaction is known to be aborted, which requires transaction version 2.
func (f Findings) Aborted(producer Producer) bool {
	t := f[producer.ID]
	return (t.State == PrepareAbort || t.State == CompleteAbort) && t.Version >= versionEpochBump &&
		t.Epoch == producer.Epoch+1
}
