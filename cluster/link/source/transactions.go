package source

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// Transaction is the latest transaction of a transactional id.
type Transaction struct {
	ID, State     string
	ProducerID    int64
	ProducerEpoch int16
	Start         time.Time              // when the transaction began, by the source's clock; zero if unknown
	Partitions    []kafka.TopicPartition // the partitions that have no marker yet
}

// Transactions describes the transactions of the given producers, or all unfinished transactions if producers is empty.
// It requires Kafka 3.0, and omits transactional ids that the link's user may not describe. With an error, the list is
// incomplete.
func (c *Client) Transactions(ctx context.Context, producers []int64) ([]Transaction, error) {
	all, err := everyBroker(ctx, c, func(line *Line) (list []Transaction, err error) {
		request := &kmsg.ListTransactionsRequest{ProducerIDFilters: producers}
		if len(producers) == 0 {
			request.StateFilters = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}
		}
		listed, err := call[*kmsg.ListTransactionsResponse](ctx, line, request, 0)
		if err != nil {
			return nil, err
		}
		failure := errorOf(listed.ErrorCode)
		for chunk := range slices.Chunk(listed.TransactionStates, maxKeys) {
			request := &kmsg.DescribeTransactionsRequest{}
			for _, one := range chunk {
				request.TransactionalIDs = append(request.TransactionalIDs, one.TransactionalID)
			}
			described, err := call[*kmsg.DescribeTransactionsResponse](ctx, line, request, 0)
			if err != nil {
				return list, err
			}
			for _, one := range described.TransactionStates {
				if code := kafka.Errno(one.ErrorCode); code == kafka.None {
					list = append(list, transactionOf(one))
				} else if code != kafka.TransactionalIDNotFound {
					failure = code
				}
			}
		}
		return list, failure
	})
	slices.SortStableFunc(all, func(a, b Transaction) int { return cmp.Compare(a.ID, b.ID) })
	return all, err
}

func transactionOf(d kmsg.DescribeTransactionsResponseTransactionState) Transaction {
	t := Transaction{ID: d.TransactionalID, State: d.State, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch}
	if d.StartTimestamp > 0 {
		t.Start = time.UnixMilli(d.StartTimestamp)
	}
	for _, topic := range d.Topics {
		for _, index := range topic.Partitions {
			t.Partitions = append(t.Partitions, partition{Topic: topic.Topic, Partition: index})
		}
	}
	return t
}
