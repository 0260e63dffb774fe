package api

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// Questions serves internal RPCs from other brokers (peers.Questions).
type Questions interface {
	// Respond serves an RPC that has arrived on a listener.
	Respond(ctx context.Context, listener string, question wire.Question) ([]byte, error)
}

// question serves an internal RPC from another broker.
func (h *Handlers) question(req *wire.Request, question wire.Question) wire.Reply {
	if err := h.caller(req).need(access.ClusterAction, acl.Cluster()); err != nil {
		return now(req, wire.NewQuestionResponse(nil, err))
	}
	listener := req.Conn.Listener
	question.Bytes = bytes.Clone(question.Bytes) // the frame is released before the RPC runs
	return later(req, func(ctx context.Context) kmsg.Response {
		return wire.NewQuestionResponse(h.options.Questions.Respond(ctx, listener, question))
	})
}
