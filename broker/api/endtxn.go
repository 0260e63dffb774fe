package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// endTxnBumpsFrom is the first EndTxn version that bumps the producer epoch after each transaction (KIP-890).
const endTxnBumpsFrom = 5

// endTxn serves EndTxn v0–v5. It responds once the outcome is decided, and the markers are written afterwards. v5
// returns the producer id and epoch for the next transaction (KIP-890).
func (h *Handlers) endTxn(req *wire.Request, request *kmsg.EndTxnRequest) wire.Reply {
	if err := h.caller(req).need(access.Write, acl.TransactionalID(request.TransactionalID)); err != nil {
		return rejected(req, request, err)
	}
	version := classicTransactions
	if req.Version >= endTxnBumpsFrom {
		version = bumpingTransactions
	}
	producer := txn.Producer{ID: request.ProducerID, Epoch: request.ProducerEpoch}
	promise := h.options.Transactions.End(request.TransactionalID, producer, request.Commit, version)
	return awaitAll(req, []*txn.Promise{promise}, func(outcomes []txn.Outcome) kmsg.Response {
		resp := kmsg.NewPtrEndTxnResponse()
		resp.ErrorCode = txnCode(outcomes[0].Err, request.Version, producerFencedFrom)
		resp.ProducerID, resp.ProducerEpoch = outcomes[0].Producer.ID, outcomes[0].Producer.Epoch
		return resp
	})
}
