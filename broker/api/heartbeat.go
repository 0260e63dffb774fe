package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/access"
)

// heartbeat serves Heartbeat v0–v4. v3 adds static membership.
func (h *Handlers) heartbeat(_ context.Context, req *wire.Request) wire.Reply {
	request, err := decode(req, kmsg.NewPtrHeartbeatRequest())
	if err != nil {
		return malformed(err)
	}
	if err := h.caller(req).need(access.Read, acl.Group(request.Group)); err != nil {
		return rejected(req, request, err)
	}
	return await(req, h.options.Groups.Heartbeat(request))
}
