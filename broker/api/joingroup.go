package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// joinGroup serves JoinGroup v0–v9. v1 adds the rebalance timeout. From v4, a new member first receives its id and then
// joins again (KIP-394). v5 adds static membership (KIP-345), and v9 lets the leader skip the assignment (KIP-814). The
// response may be delayed until the rebalance completes.
func (h *Handlers) joinGroup(req *wire.Request, request *kmsg.JoinGroupRequest) wire.Reply {
	if err := h.caller(req).need(access.Read, acl.Group(request.Group)); err != nil {
		return rejected(req, request, err)
	}
	return await(req, h.options.Groups.Join(request, h.clientOf(req)))
}
