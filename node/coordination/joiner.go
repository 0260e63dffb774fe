package coordination

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
)

// joinVersion is the newest version of the batched, inter-broker form of AddPartitionsToTxn.
const joinVersion = 5

// joiner implements api.TransactionJoiner. It calls the local or remote transaction coordinator for partitions that
// this broker leads.
type joiner struct {
	broker   kafka.BrokerID // this broker
	metadata Metadata
	here     transactions
	leaders  *leaders
}

// transactions is the local transaction coordinator (txn.Coordinator).
type transactions interface {
	AddPartitions(ctx context.Context, id string, producer txn.Producer, partitions []kafka.TopicPartition,
		verifyOnly bool) []error
}

// AddPartitions adds partitions to a producer's transaction, or only verifies them. It returns one result per
// partition.
func (j joiner) AddPartitions(ctx context.Context, id string, producer txn.Producer,
	partitions []kafka.TopicPartition, verifyOnly bool,
) []error {
	leader := j.broker // without the topic, the local coordinator returns NOT_COORDINATOR
	journal := kafka.TopicPartition{Topic: kafka.TransactionStateTopic}
	if topic, exists := j.metadata.Image().Topic(journal.Topic); exists {
		journal.Partition = kafka.CoordinatorPartition(id, int32(len(topic.Partitions)))
		leader = topic.Partitions[journal.Partition].Leader
	}
	var err error
	switch leader {
	case j.broker:
		return j.here.AddPartitions(ctx, id, producer, partitions, verifyOnly)
	case kafka.NoBroker:
		err = fmt.Errorf("the coordinator partition of %q has no leader: %w", id, kafka.CoordinatorNotAvailable)
	default:
		var errs []error
		request := joinRequest(id, producer, partitions, verifyOnly)
		if errs, err = j.ask(ctx, leader, journal, request, partitions); err == nil {
			return errs
		}
	}
	return slices.Repeat([]error{err}, len(partitions))
}

func joinRequest(id string, producer txn.Producer, partitions []kafka.TopicPartition, verifyOnly bool,
) *kmsg.AddPartitionsToTxnRequest {
	transaction := kmsg.NewAddPartitionsToTxnRequestTransaction()
	transaction.TransactionalID, transaction.VerifyOnly = id, verifyOnly
	transaction.ProducerID, transaction.ProducerEpoch = producer.ID, producer.Epoch
	for _, tp := range partitions {
		last := len(transaction.Topics) - 1
		if last < 0 || transaction.Topics[last].Topic != tp.Topic {
			topic := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
			topic.Topic = tp.Topic
			transaction.Topics = append(transaction.Topics, topic)
			last++
		}
		transaction.Topics[last].Partitions = append(transaction.Topics[last].Partitions, tp.Partition)
	}
	request := kmsg.NewPtrAddPartitionsToTxnRequest()
	request.SetVersion(joinVersion)
	request.Transactions = append(request.Transactions, transaction)
	return request
}

// ask sends an AddPartitionsToTxn request to a remote coordinator, the leader of journal. It returns one result per
// partition, or an error if the whole request fails.
func (j joiner) ask(ctx context.Context, leader kafka.BrokerID, journal kafka.TopicPartition,
	request *kmsg.AddPartitionsToTxnRequest, partitions []kafka.TopicPartition,
) ([]error, error) {
	answer, err := j.leaders.send(ctx, leader, []kafka.TopicPartition{journal}, request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", err.Error(), kafka.CoordinatorNotAvailable)
	}
	response := answer.(*kmsg.AddPartitionsToTxnResponse)
	if code := kafka.Errno(response.ErrorCode); code != kafka.None {
		return nil, code
	}
	errs := make([]error, 0, len(partitions))
	for _, transaction := range response.Transactions {
		for _, topic := range transaction.Topics {
			for _, partition := range topic.Partitions {
				errs = append(errs, joinError(kafka.Errno(partition.ErrorCode)))
			}
		}
	}
	if len(errs) != len(partitions) {
		return nil, fmt.Errorf("broker %d responded for %d partitions, expected %d: %w",
			leader, len(errs), len(partitions), kafka.CoordinatorNotAvailable)
	}
	return errs, nil
}

// joinError converts a remote coordinator's error code for a partition into the result of AddPartitions. This broker
// leads the partition, so UNKNOWN_TOPIC_OR_PARTITION means that the coordinator's metadata is stale, and the other
// partitions then get OPERATION_NOT_ATTEMPTED. Both become COORDINATOR_NOT_AVAILABLE. So does NOT_COORDINATOR, which
// refers to the remote broker and not to this one.
func joinError(code kafka.Errno) error {
	switch code {
	case kafka.None:
		return nil
	case kafka.UnknownTopicOrPartition, kafka.OperationNotAttempted:
		return fmt.Errorf("the coordinator does not know all partitions yet: %w", kafka.CoordinatorNotAvailable)
	case kafka.NotCoordinator:
		return fmt.Errorf("the coordinator has moved: %w", kafka.CoordinatorNotAvailable)
	}
	return code
}
