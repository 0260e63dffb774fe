package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// initProducerID serves InitProducerID v0–v5. As in Kafka, an idempotent producer gets a new id with epoch 0, even if
// it already has an id and asks for an epoch bump (v3, KIP-360). A transactional producer is initialized by its
// transaction coordinator. v6, which adds two-phase commit (KIP-939), is not supported: see
// docs/reference/compatibility.md.
func (h *Handlers) initProducerID(req *wire.Request, request *kmsg.InitProducerIDRequest) wire.Reply {
	if err := needProducerID(h.caller(req), request.TransactionalID); err != nil {
		return now(req, producerIDError(err, req.Version))
	}
	owner := txn.Producer{ID: request.ProducerID, Epoch: request.ProducerEpoch}
	if (owner.ID == txn.NoProducer.ID) != (owner.Epoch == txn.NoProducer.Epoch) {
		return now(req, producerIDError(kafka.InvalidRequest, req.Version))
	}
	user := req.Conn.Principal()
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		var err error
		if request.TransactionalID == nil {
			owner, err = h.idempotentProducer(ctx)
		} else {
			owner, err = h.options.Transactions.InitProducerID(ctx, user, *request.TransactionalID,
				request.TransactionTimeoutMillis, owner)
		}
		if err != nil {
			return producerIDError(err, request.Version)
		}
		resp := kmsg.NewPtrInitProducerIDResponse()
		resp.ProducerID, resp.ProducerEpoch = owner.ID, owner.Epoch
		return resp
	})
}

// needProducerID authorizes InitProducerId. Write on any topic is enough for an idempotent producer (KIP-679).
func needProducerID(c caller, transactionalID *string) error {
	switch {
	case transactionalID != nil:
		return c.need(access.Write, acl.TransactionalID(*transactionalID))
	case c.unchecked() || c.authorizer.AllowsSome(c.who, access.Write, access.Topic):
		return nil
	}
	return c.need(access.IdempotentWrite, acl.Cluster())
}

func (h *Handlers) idempotentProducer(ctx context.Context) (txn.Producer, error) {
	id, err := h.options.ProducerIDs.Next(ctx)
	if err != nil {
		h.options.Logger.Error("failed to allocate producer id", "err", err)
		return txn.NoProducer, kafka.CoordinatorNotAvailable // makes the client retry
	}
	return txn.Producer{ID: id}, nil
}

func producerIDError(err error, version int16) *kmsg.InitProducerIDResponse {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ErrorCode = txnCode(err, version, initProducerIDProducerFencedFrom)
	resp.ProducerID, resp.ProducerEpoch = txn.NoProducer.ID, txn.NoProducer.Epoch
	return resp
}
