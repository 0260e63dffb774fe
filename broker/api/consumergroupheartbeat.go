package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/access"
)

// consumerGroupHeartbeat serves ConsumerGroupHeartbeat v0–v1 (KIP-848): membership and assignment of the consumer
// protocol. v1 subscribes by regular expression, and its members choose their own ids.
func (h *Handlers) consumerGroupHeartbeat(_ context.Context, req *wire.Request) wire.Reply {
	request, err := decode(req, kmsg.NewPtrConsumerGroupHeartbeatRequest())
	if err != nil {
		return malformed(err)
	}
	c := h.caller(req)
	if err := c.need(access.Read, acl.Group(request.Group)); err != nil {
		return rejected(req, request, err)
	}
	for _, topic := range request.SubscribedTopicNames {
		if err := c.need(access.Describe, acl.Topic(topic)); err != nil {
			return rejected(req, request, err)
		}
	}
	return await(req, h.options.Groups.ConsumerHeartbeat(request, h.clientOf(req)))
}
