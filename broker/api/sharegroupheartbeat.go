package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// shareGroupHeartbeat serves ShareGroupHeartbeat v1 (KIP-932): membership and assignment of share groups.
func (h *Handlers) shareGroupHeartbeat(req *wire.Request, request *kmsg.ShareGroupHeartbeatRequest) wire.Reply {
	c := h.caller(req)
	if err := c.need(access.Read, acl.Group(request.GroupID)); err != nil {
		return rejected(req, request, err)
	}
	for _, topic := range request.SubscribedTopicNames {
		if err := c.need(access.Describe, acl.Topic(topic)); err != nil {
			return rejected(req, request, err)
		}
	}
	return await(req, h.options.Groups.ShareHeartbeat(request, h.clientOf(req)))
}
