package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// describeTransactions serves DescribeTransactions v0 (KIP-664).
func (h *Handlers) describeTransactions(req *wire.Request, request *kmsg.DescribeTransactionsRequest) wire.Reply {
	if question, found := wire.QuestionIn(request); found && h.options.Questions != nil {
		return h.question(req, question)
	}
	c := h.caller(req)
	return later(req, func(ctx context.Context) kmsg.Response {
		resp := kmsg.NewPtrDescribeTransactionsResponse()
		var named repeats[string]
		for _, id := range request.TransactionalIDs {
			if named.tooMany(id) {
				continue
			}
			described, err := h.visibleTransaction(ctx, c, h.transactionNamed(ctx, id))
			named.described(described)
			resp.TransactionStates = append(resp.TransactionStates, describedTransaction(id, described, err))
		}
		return resp
	})
}

// visibleTransaction authorizes and describes a transaction, omitting the topics that the caller may not describe.
func (h *Handlers) visibleTransaction(ctx context.Context, c caller, id string) (txn.Transaction, error) {
	if err := c.need(access.Describe, acl.TransactionalID(id)); err != nil {
		return txn.Transaction{}, err
	}
	t, err := h.options.Transactions.Describe(ctx, id)
	t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(tp kafka.TopicPartition) bool {
		return !c.SeesTopic(tp.Topic)
	})
	return t, err
}

func describedTransaction(id string, t txn.Transaction, err error,
) kmsg.DescribeTransactionsResponseTransactionState {
	state := kmsg.NewDescribeTransactionsResponseTransactionState()
	state.TransactionalID = id
	if err != nil {
		state.ErrorCode = int16(kafka.CodeOf(err))
		return state
	}
	state.State, state.TimeoutMillis, state.StartTimestamp = t.State.String(), t.TimeoutMs, t.StartedMs
	state.ProducerID, state.ProducerEpoch = t.ID, t.Epoch
	for _, tp := range t.Partitions { // sorted by topic
		if last := len(state.Topics) - 1; last < 0 || state.Topics[last].Topic != tp.Topic {
			topic := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			topic.Topic = tp.Topic
			state.Topics = append(state.Topics, topic)
		}
		topic := &state.Topics[len(state.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	return state
}
