package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// heartbeat serves Heartbeat v0–v4. v3 adds static membership.
func (h *Handlers) heartbeat(req *wire.Request, request *kmsg.HeartbeatRequest) wire.Reply {
	if err := h.caller(req).need(access.Read, acl.Group(request.Group)); err != nil {
		return rejected(req, request, err)
	}
	return await(req, h.options.Groups.Heartbeat(request))
}
