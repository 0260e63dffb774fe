package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// leaveGroup serves LeaveGroup v0–v5. From v3 on, a request can remove several members, and name static members by
// instance id (KIP-345).
func (h *Handlers) leaveGroup(req *wire.Request, request *kmsg.LeaveGroupRequest) wire.Reply {
	if err := h.caller(req).need(access.Read, acl.Group(request.Group)); err != nil {
		return rejected(req, request, err)
	}
	return await(req, h.options.Groups.Leave(request))
}
