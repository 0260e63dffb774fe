package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// syncGroup serves SyncGroup v0–v5. v3 adds static membership, and v5 the protocol type and name (KIP-559).
func (h *Handlers) syncGroup(req *wire.Request, request *kmsg.SyncGroupRequest) wire.Reply {
	if err := h.caller(req).need(access.Read, acl.Group(request.Group)); err != nil {
		return rejected(req, request, err)
	}
	return await(req, h.options.Groups.Sync(request))
}
