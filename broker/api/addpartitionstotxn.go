package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// addPartitionsManyFrom is the first version of AddPartitionsToTxn that brokers send. It batches transactions and
// supports verify-only requests.
const addPartitionsManyFrom = 4

// addPartitionsToTxn serves AddPartitionsToTxn v0–v5. v0–v3 come from clients and are for one transaction; v4 and v5
// are sent by brokers on behalf of clients (KIP-890). If one partition is rejected, none is added.
func (h *Handlers) addPartitionsToTxn(req *wire.Request, request *kmsg.AddPartitionsToTxnRequest) wire.Reply {
	transactions, client := request.Transactions, h.caller(req)
	if req.Version < addPartitionsManyFrom {
		transactions = []kmsg.AddPartitionsToTxnRequestTransaction{oneTransaction(request)}
	} else {
		if err := client.need(access.ClusterAction, acl.Cluster()); err != nil {
			return rejected(req, request, err)
		}
		client = caller{} // the sending broker has authorized the client
	}
	calls := make([]*addPartitionsCall, len(transactions))
	promises := make([]*txn.Promise, len(transactions))
	for i := range transactions {
		calls[i] = newAddPartitionsCall(&transactions[i], req.Version)
		promises[i] = calls[i].begin(h, client)
	}
	return awaitAll(req, promises, func(outcomes []txn.Outcome) kmsg.Response {
		resp := kmsg.NewPtrAddPartitionsToTxnResponse()
		for i, call := range calls {
			call.fail(outcomes[i].Err)
			if request.Version < addPartitionsManyFrom {
				resp.Topics = call.topics()
				continue
			}
			transaction := kmsg.NewAddPartitionsToTxnResponseTransaction()
			transaction.TransactionalID = call.request.TransactionalID
			transaction.Topics = call.transactionTopics()
			resp.Transactions = append(resp.Transactions, transaction)
		}
		return resp
	})
}

// oneTransaction converts a v0–v3 request to the batched form of later versions.
func oneTransaction(request *kmsg.AddPartitionsToTxnRequest) kmsg.AddPartitionsToTxnRequestTransaction {
	one := kmsg.NewAddPartitionsToTxnRequestTransaction()
	one.TransactionalID = request.TransactionalID
	one.ProducerID, one.ProducerEpoch = request.ProducerID, request.ProducerEpoch
	for _, topic := range request.Topics {
		asked := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
		asked.Topic, asked.Partitions = topic.Topic, topic.Partitions
		one.Topics = append(one.Topics, asked)
	}
	return one
}

// addPartitionsCall holds the partitions and results for one transaction in an AddPartitionsToTxn request.
type addPartitionsCall struct {
	request    *kmsg.AddPartitionsToTxnRequestTransaction
	version    int16
	partitions []kafka.TopicPartition
	errs       []error // one per partition
}

func newAddPartitionsCall(request *kmsg.AddPartitionsToTxnRequestTransaction, version int16) *addPartitionsCall {
	c := &addPartitionsCall{request: request, version: version}
	for _, topic := range request.Topics {
		for _, partition := range topic.Partitions {
			c.partitions = append(c.partitions, kafka.TopicPartition{Topic: topic.Topic, Partition: partition})
		}
	}
	c.errs = make([]error, len(c.partitions))
	return c
}

// begin asks the coordinator to add or verify the partitions. If authorization or c.check fails, it returns an already
// resolved promise instead.
func (c *addPartitionsCall) begin(h *Handlers, client caller) *txn.Promise {
	if err := client.need(access.Write, acl.TransactionalID(c.request.TransactionalID)); err != nil {
		return coordinator.Resolved(txn.Outcome{Err: err})
	}
	if !c.check(h, client) {
		return coordinator.Resolved(txn.Outcome{})
	}
	producer := txn.Producer{ID: c.request.ProducerID, Epoch: c.request.ProducerEpoch}
	switch {
	case c.request.VerifyOnly:
		return h.options.Transactions.Verify(c.request.TransactionalID, producer, c.partitions, c.errs)
	case c.version < addPartitionsManyFrom:
		return h.options.Transactions.Add(c.request.TransactionalID, producer, c.partitions, classicTransactions)
	}
	return h.options.Transactions.Add(c.request.TransactionalID, producer, c.partitions, bumpingTransactions)
}

// check reports whether the partitions may join the transaction, and otherwise sets their errors. If any is
// unauthorized or unknown, the rest get OPERATION_NOT_ATTEMPTED. If a link is still copying one of the topics, all get
// CONCURRENT_TRANSACTIONS: the client then retries until the link is promoted, and the coordinator never has to write a
// marker to the read-only copy.
func (c *addPartitionsCall) check(h *Handlers, client caller) bool {
	img, good, linked := h.options.Metadata.Image(), true, false
	for i, tp := range c.partitions {
		topic, exists := img.TopicInfo(tp.Topic)
		switch {
		case c.version < addPartitionsManyFrom && kafka.IsInternalTopic(tp.Topic),
			client.need(access.Write, acl.Topic(tp.Topic)) != nil:
			c.errs[i], good = kafka.TopicAuthorizationFailed, false
		case !exists || !topic.Has(tp.Partition):
			c.errs[i], good = kafka.UnknownTopicOrPartition, false
		case img.Forbids(topic, image.JoinTransaction):
			linked = true
		}
	}
	if good {
		if linked {
			c.fail(kafka.ConcurrentTransactions)
		}
		return !linked
	}
	for i := range c.errs {
		if c.errs[i] == nil {
			c.errs[i] = kafka.OperationNotAttempted
		}
	}
	return false
}

// fail sets the error of all partitions, unless err is nil.
func (c *addPartitionsCall) fail(err error) {
	for i := range c.errs {
		if err != nil {
			c.errs[i] = err
		}
	}
}

// transactionTopics returns the results in request order.
func (c *addPartitionsCall) transactionTopics() []kmsg.AddPartitionsToTxnResponseTransactionTopic {
	topics := make([]kmsg.AddPartitionsToTxnResponseTransactionTopic, len(c.request.Topics))
	next := 0
	for i, asked := range c.request.Topics {
		topics[i].Topic = asked.Topic
		for _, partition := range asked.Partitions {
			result := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
			result.Partition, result.ErrorCode = partition, txnCode(c.errs[next], c.version, producerFencedFrom)
			topics[i].Partitions = append(topics[i].Partitions, result)
			next++
		}
	}
	return topics
}

// topics is transactionTopics in the format of v0–v3.
func (c *addPartitionsCall) topics() []kmsg.AddPartitionsToTxnResponseTopic {
	topics := make([]kmsg.AddPartitionsToTxnResponseTopic, 0, len(c.request.Topics))
	for _, from := range c.transactionTopics() {
		topic := kmsg.NewAddPartitionsToTxnResponseTopic()
		topic.Topic = from.Topic
		for _, partition := range from.Partitions {
			result := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			result.Partition, result.ErrorCode = partition.Partition, partition.ErrorCode
			topic.Partitions = append(topic.Partitions, result)
		}
		topics = append(topics, topic)
	}
	return topics
}
