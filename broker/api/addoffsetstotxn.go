package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// addOffsetsToTxn serves AddOffsetsToTxn v0–v4: it adds the group's __consumer_offsets partition to the transaction,
// without contacting the group coordinator. It creates that topic if necessary, because a producer may send this
// request before any consumer has connected.
func (h *Handlers) addOffsetsToTxn(req *wire.Request, request *kmsg.AddOffsetsToTxnRequest) wire.Reply {
	if err := h.caller(req).needOffsetsInTransaction(request.TransactionalID, request.Group); err != nil {
		return rejected(req, request, err)
	}
	response := func(outcomes []txn.Outcome) kmsg.Response {
		resp := kmsg.NewPtrAddOffsetsToTxnResponse()
		resp.ErrorCode = txnCode(outcomes[0].Err, request.Version, producerFencedFrom)
		return resp
	}
	if promise, ok := h.addOffsets(request); ok {
		return awaitAll(req, []*txn.Promise{promise}, response)
	}
	return later(req, func(ctx context.Context) kmsg.Response {
		made, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		if _, err := h.ensureInternalTopic(made, kafka.GroupMetadataTopic); err != nil {
			err = fmt.Errorf("failed to create %s, retry: %s: %w", kafka.GroupMetadataTopic, err.Error(),
				kafka.CoordinatorNotAvailable)
			h.logFailure("failed to add offsets to transaction", err)
			return response([]txn.Outcome{{Err: err}})
		}
		promise, ok := h.addOffsets(request)
		if !ok { // the topic was deleted right after its creation
			return response([]txn.Outcome{{Err: kafka.CoordinatorNotAvailable}})
		}
		select {
		case <-promise.Done():
			return response([]txn.Outcome{promise.Value()})
		case <-ctx.Done():
			return response([]txn.Outcome{{Err: kafka.CoordinatorNotAvailable}}) // the client has disconnected
		}
	})
}

// addOffsets adds the group's __consumer_offsets partition to the transaction. It returns false if that topic does not
// exist.
func (h *Handlers) addOffsets(request *kmsg.AddOffsetsToTxnRequest) (*txn.Promise, bool) {
	partition, ok := h.options.Groups.Runtime().PartitionOf(request.Group)
	if !ok {
		return nil, false
	}
	return h.options.Transactions.Add(request.TransactionalID,
		txn.Producer{ID: request.ProducerID, Epoch: request.ProducerEpoch},
		[]kafka.TopicPartition{{Topic: kafka.GroupMetadataTopic, Partition: partition}}, classicTransactions), true
}
