package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// consumerGroupHeartbeat serves ConsumerGroupHeartbeat v0–v1, which handles membership and assignment in the consumer
// group protocol (KIP-848). In v1, members can subscribe by regular expression, and choose their own member ids.
func (h *Handlers) consumerGroupHeartbeat(req *wire.Request, request *kmsg.ConsumerGroupHeartbeatRequest) wire.Reply {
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
