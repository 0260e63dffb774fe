package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// The first versions of TxnOffsetCommit with each capability.
const (
	commitAbortableFrom = 4 // TRANSACTION_ABORTABLE is understood
	commitJoinsFrom     = 5 // the group's __consumer_offsets partition is added to the transaction implicitly (KIP-890)
	commitTopicIDsFrom  = 6 // topic ids, and the error codes of OffsetCommit v10 (KIP-1319)
)

// txnOffsetCommit serves TxnOffsetCommit v0–v6. The offsets take effect when the producer's transaction commits. v3
// adds fencing by group generation (KIP-447). The transaction is first verified with its coordinator, without blocking
// the connection's reader.
func (h *Handlers) txnOffsetCommit(req *wire.Request, request *kmsg.TxnOffsetCommitRequest) wire.Reply {
	c := h.caller(req)
	if err := c.needOffsetsInTransaction(request.TransactionalID, request.Group); err != nil {
		return now(req, transactionalResponse(group.CommitRejected(plainCommit(request), kafka.CodeOf(err))))
	}
	known, whole := h.splitCommit(c, plainCommit(request))
	if !slices.ContainsFunc(known.Topics, hasCommits) {
		return now(req, transactionalResponse(whole))
	}
	return later(req, func(ctx context.Context) kmsg.Response {
		fillCommit(whole, h.commitInTransaction(ctx, request, known))
		return transactionalResponse(whole)
	})
}

// commitInTransaction commits the offsets once the group's __consumer_offsets partition is part of the transaction.
func (h *Handlers) commitInTransaction(ctx context.Context, request *kmsg.TxnOffsetCommitRequest,
	known *kmsg.OffsetCommitRequest,
) *kmsg.OffsetCommitResponse {
	guard, err := h.joinWithOffsets(ctx, request)
	if err != nil {
		return group.CommitRejected(known, commitCode(err, request.Version))
	}
	committing := h.options.Groups.CommitInTransaction(known, coordinator.Producer{
		ID: request.ProducerID, Epoch: request.ProducerEpoch, Guard: coordinator.Guard(guard),
	})
	select {
	case <-committing.Done():
		return committing.Value().(*kmsg.OffsetCommitResponse)
	case <-ctx.Done():
		return group.CommitRejected(known, kafka.RequestTimedOut) // the client has disconnected
	}
}

// joinWithOffsets adds the group's __consumer_offsets partition to the transaction or, before v5, verifies that the
// client has added it, if verification is enabled. It skips both if the transaction is already open in that partition.
// It returns the guard to pass to the append.
func (h *Handlers) joinWithOffsets(ctx context.Context, request *kmsg.TxnOffsetCommitRequest) (
	replica.VerificationGuard, error,
) {
	partition, ok := h.options.Groups.Runtime().PartitionOf(request.Group)
	if !ok {
		return replica.NoGuard, kafka.NotCoordinator
	}
	tp := kafka.TopicPartition{Topic: kafka.GroupMetadataTopic, Partition: partition}
	p, err := h.options.Replicas.Partition(tp)
	if err != nil {
		return replica.NoGuard, kafka.NotCoordinator
	}
	joins := request.Version >= commitJoinsFrom
	guard, err := p.BeginVerification(replica.TransactionStart{
		ProducerID: request.ProducerID, ProducerEpoch: request.ProducerEpoch, BaseSequence: -1, BumpsEpoch: joins,
	})
	if err != nil {
		return replica.NoGuard, kafka.NotCoordinator
	}
	if guard == replica.NoGuard || !h.verifies(joins) {
		return guard, nil
	}
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	producer := txn.Producer{ID: request.ProducerID, Epoch: request.ProducerEpoch}
	err = joinTransaction(ctx, h.joiner, request.TransactionalID, producer, []kafka.TopicPartition{tp}, joins)[0]
	// Drop the verification state after any error: offset commits have no sequence numbers to keep in order.
	p.EndVerification(producer.ID, producer.Epoch, guard, err != nil)
	return guard, err
}

// commitCode maps an error from joinWithOffsets to a TxnOffsetCommit error code. An unavailable transaction coordinator
// becomes COORDINATOR_LOAD_IN_PROGRESS, so that the client retries on this broker instead of looking for a new group
// coordinator.
func commitCode(err error, version int16) kafka.Errno {
	switch code := kafka.CodeOf(err); code {
	case kafka.ProducerFenced:
		return kafka.InvalidProducerEpoch
	case kafka.TransactionAbortable:
		if version < commitAbortableFrom {
			return kafka.InvalidTxnState
		}
		return code
	case kafka.CoordinatorNotAvailable, kafka.RequestTimedOut:
		return kafka.CoordinatorLoadInProgress
	default:
		return code
	}
}

// plainCommit converts the request to the equivalent OffsetCommit request.
func plainCommit(request *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	plain := kmsg.NewPtrOffsetCommitRequest()
	plain.Group, plain.MemberID, plain.InstanceID = request.Group, request.MemberID, request.InstanceID
	plain.Generation = request.Generation
	if request.Version >= commitTopicIDsFrom {
		plain.Version = offsetTopicIDsFrom
	}
	plain.Topics = make([]kmsg.OffsetCommitRequestTopic, len(request.Topics))
	for i := range request.Topics {
		asked, topic := &request.Topics[i], &plain.Topics[i]
		topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
		topic.Partitions = make([]kmsg.OffsetCommitRequestTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			from, to := &asked.Partitions[j], &topic.Partitions[j]
			to.Partition, to.Offset, to.LeaderEpoch = from.Partition, from.Offset, from.LeaderEpoch
			to.Metadata = from.Metadata
		}
	}
	return plain
}

// transactionalResponse converts an OffsetCommit response to a TxnOffsetCommit response.
func transactionalResponse(plain *kmsg.OffsetCommitResponse) *kmsg.TxnOffsetCommitResponse {
	response := kmsg.NewPtrTxnOffsetCommitResponse()
	response.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(plain.Topics))
	for i := range plain.Topics {
		from, topic := &plain.Topics[i], &response.Topics[i]
		topic.Topic, topic.TopicID = from.Topic, from.TopicID
		topic.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(from.Partitions))
		for j := range from.Partitions {
			topic.Partitions[j].Partition = from.Partitions[j].Partition
			topic.Partitions[j].ErrorCode = from.Partitions[j].ErrorCode
		}
	}
	return response
}
